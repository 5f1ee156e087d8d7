using EtcdNet.Client;
using EtcdNet.Configuration.Flags;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using static EtcdNet.Cli.Commands.Admin.AdminCall;

namespace EtcdNet.Cli.Commands.Admin;

/// <summary><c>etcdnet user</c> and <c>etcdnet auth</c>.</summary>
internal static class UserCommands
{
    private const string Root = "root";

    private static readonly Flag s_interactive = Command.Flag("interactive", FlagKind.Bool, "true",
        "On a terminal, ask for the password twice. From a pipe or file, one line is read.");

    public static IReadOnlyList<Command> All { get; } =
    [
        AdminCall.Define("auth status", "", "Shows whether authentication is enabled.",
            static call => call.ReadAsync(EtcdMethods.AuthStatus, new AuthStatusRequest(),
                static status =>
                [
                    $"Authentication Status: {(status.Enabled ? "true" : "false")}",
                    $"AuthRevision: {status.AuthRevision}",
                ])),
        AdminCall.Define("auth enable", "", """
            Enables authentication.
            The user root must exist. It receives the root role if it does not have it.
            """, EnableAsync),
        AdminCall.Define("auth disable", "", "Disables authentication.",
            static call => call.WriteAsync(
                EtcdMethods.AuthDisable, new AuthDisableRequest(), static _ => ["Authentication Disabled"])),
        AdminCall.Define("user list", "", "Lists the users.", static call => call.ReadAsync(
            EtcdMethods.UserList, new AuthUserListRequest(), static response => response.Users)),
        AdminCall.Define("user get", "USER", "Shows the roles of a user.", GetAsync,
            Command.Switch("detail", "Also show the permissions of each role.")),
        AdminCall.Define("user add", "USER", """
            Adds a user.
            USER is NAME or NAME:PASSWORD. Prompts for a missing password.
            """, AddAsync, s_interactive, Command.Flag("new-user-password", FlagKind.Text, "", "The user's password."),
            Command.Switch("no-password", "Add a user that can authenticate only with a client certificate.")),
        AdminCall.Define("user passwd", "USER", "Changes the password of a user.",
            static call => call.WriteAsync(
                EtcdMethods.UserChangePassword,
                new AuthUserChangePasswordRequest { Name = call.Name(0), Password = NewPassword(call, given: null) },
                static _ => ["Password updated"]), s_interactive),
        AdminCall.Define("user grant-role", "USER ROLE", "Grants a role to a user.",
            static call => call.WriteAsync(
                EtcdMethods.UserGrantRole, new AuthUserGrantRoleRequest { User = call.Name(0), Role = call.Name(1) },
                _ => [$"Role {call[1]} is granted to user {call[0]}"])),
        AdminCall.Define("user revoke-role", "USER ROLE", "Revokes a role from a user.",
            static call => call.WriteAsync(
                EtcdMethods.UserRevokeRole, new AuthUserRevokeRoleRequest { Name = call.Name(0), Role = call.Name(1) },
                _ => [$"Role {call[1]} is revoked from user {call[0]}"])),
        AdminCall.Define("user delete", "USER", "Deletes a user.",
            static call => call.WriteAsync(
                EtcdMethods.UserDelete, new AuthUserDeleteRequest { Name = call.Name(0) },
                _ => [$"User {call[0]} deleted"])),
    ];

    private static async Task EnableAsync(AdminCall call)
    {
        Task Enable() => call.WriteAsync(
            EtcdMethods.AuthEnable, new AuthEnableRequest(), static _ => ["Authentication Enabled"]);

        if (!await FailsWithAsync(Enable(), EtcdError.RootRoleNotExist).ConfigureAwait(false))
            return;
        Task added = call.Client.WriteAsync(
            EtcdMethods.RoleAdd, new AuthRoleAddRequest { Name = Root });
        await FailsWithAsync(added, EtcdError.RoleAlreadyExist).ConfigureAwait(false);
        await call.Client.WriteAsync(
            EtcdMethods.UserGrantRole, new AuthUserGrantRoleRequest { User = Root, Role = Root }).ConfigureAwait(false);
        await Enable().ConfigureAwait(false);
    }

    private static async Task GetAsync(AdminCall call)
    {
        var user = await call.Client.ReadAsync(
            EtcdMethods.UserGet, new AuthUserGetRequest { Name = call.Name(0) }).ConfigureAwait(false);
        if (!call.Flags.Bool("detail"))
        {
            call.Print(user, [$"User: {call[0]}", string.Join(' ', user.Roles.Prepend("Roles:"))]);
            return;
        }
        call.PrintLine($"User: {call[0]}");
        foreach (string role in user.Roles)
        {
            call.PrintLine("");
            // The root role can be granted without being created.
            if (await FailsWithAsync(RoleCommands.GetAsync(call, role), EtcdError.RoleNotFound).ConfigureAwait(false))
                call.PrintLine($"Role {role}");
        }
    }

    private static Task AddAsync(AdminCall call)
    {
        bool noPassword = call.Flags.Bool("no-password");
        (string name, string? password) = (call.Raw(0), null);
        if (call.Flags.IsGiven("new-user-password"))
            password = call.Flags.Text("new-user-password");
        else if (!noPassword && name.Split(':', 2) is [var before, var after])
            (name, password) = (before, after);
        if (noPassword && password is not null)
            throw CommandArguments.Wrong("--no-password cannot be combined with --new-user-password");
        if (name.Length == 0)
            throw call.Call.Wrong("the user name is empty", "empty user name is not allowed");
        var request = new AuthUserAddRequest
        {
            Name = CheckName(name),
            Password = noPassword ? "" : NewPassword(call, password),
            Options = new() { NoPassword = noPassword },
        };
        return call.WriteAsync(EtcdMethods.UserAdd, request, _ => [$"User {name} created"]);
    }

    private static string NewPassword(AdminCall call, string? given)
    {
        string password = given is null
            ? PasswordPrompt.Ask(call.Call.Terminal, "New password: ")
            : ArgumentEncoding.Credential(given, call.Call.Terminal);
        // An empty password usually means that a variable is unset, and clients cannot log in with it.
        bool isAsked = given is null && call.Flags.Bool(s_interactive.Name);
        if (password.Length == 0 && (isAsked || call.Call.Dialect.HasSafeguards))
            throw call.Call.Wrong("the new password is empty", "empty password");
        if (password.Contains('\0', StringComparison.Ordinal))
            throw CommandArguments.Wrong("the new password has a zero byte, as in UTF-16 text");
        if (isAsked && !Console.IsInputRedirected
            && PasswordPrompt.Ask(call.Call.Terminal, "Repeat the new password: ") != password)
            throw new IOException("the passwords differ; nothing was changed");
        return password;
    }
}
