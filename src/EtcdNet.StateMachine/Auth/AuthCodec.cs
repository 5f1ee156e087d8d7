using EtcdNet.Protocol.Authpb;
using EtcdNet.Protocol.Etcdnetpb;
using Google.Protobuf;

namespace EtcdNet.StateMachine.Auth;

/// <summary>Converts the auth state to and from protobuf messages. Users and roles use etcd's storage format.</summary>
public static class AuthCodec
{
    /// <summary>Converts the complete auth state. Equal states serialize to identical bytes.</summary>
    public static AuthState Write(AuthView view)
    {
        var state = new AuthState { Enabled = view.Enabled, Revision = view.Revision };
        state.Users.AddRange(view.Users.Select(Write));
        state.Roles.AddRange(view.Roles.Select(Write));
        return state;
    }

    /// <summary>Converts a user to its protobuf message.</summary>
    public static Protocol.Authpb.User Write(User user)
    {
        var message = new Protocol.Authpb.User
        {
            Name = ByteString.CopyFromUtf8(user.Name),
            Password = ByteString.CopyFrom(user.PasswordHash.Span),
            Options = new UserAddOptions { NoPassword = user.NoPassword },
        };
        message.Roles.AddRange(user.Roles);
        return message;
    }

    /// <summary>Converts a role to its protobuf message, whose permissions must not be modified.</summary>
    public static Protocol.Authpb.Role Write(Role role)
    {
        var message = new Protocol.Authpb.Role { Name = ByteString.CopyFromUtf8(role.Name) };
        message.KeyPermission.AddRange(role.Index.Entries().Select(static entry => entry.Message));
        return message;
    }

    /// <summary>Converts a permission to its protobuf message.</summary>
    public static Protocol.Authpb.Permission Write(Permission permission) => new()
    {
        PermType = (Protocol.Authpb.Permission.Types.Type)permission.Type,
        Key = ByteString.CopyFrom(permission.Key.Span),
        RangeEnd = ByteString.CopyFrom(permission.RangeEnd.Span),
    };

    /// <summary>Converts a protobuf message to a permission.</summary>
    public static Permission Read(Protocol.Authpb.Permission message) =>
        new((PermissionType)message.PermType, message.Key.Memory, message.RangeEnd.Memory);

    /// <summary>Reads a stored auth state.</summary>
    public static AuthView Read(AuthState state)
    {
        // Of several names that are read as the same text, the last one counts.
        var tables = new AuthTables();
        foreach (Protocol.Authpb.Role role in state.Roles)
        {
            string name = role.Name.ToStringUtf8();
            tables = tables.RemoveRole(name).AddRole(name);
            foreach (Protocol.Authpb.Permission permission in role.KeyPermission)
                tables = tables.AddPermission(name, Read(permission));
        }
        foreach (Protocol.Authpb.User user in state.Users)
        {
            string name = user.Name.ToStringUtf8();
            tables = tables.RemoveUser(name).AddUser(name, user.Password.Memory, user.Options?.NoPassword ?? false);
            foreach (string role in user.Roles.Distinct())
                tables = tables.GrantRole(name, role);
        }
        return new AuthView(state.Enabled, state.Revision, tables);
    }
}
