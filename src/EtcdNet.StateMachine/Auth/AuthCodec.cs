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

    /// <summary>Converts a role to its protobuf message.</summary>
    public static Protocol.Authpb.Role Write(Role role)
    {
        var message = new Protocol.Authpb.Role { Name = ByteString.CopyFromUtf8(role.Name) };
        message.KeyPermission.AddRange(role.Permissions.Select(Write));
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
        AuthView empty = AuthView.Initial;
        foreach (Protocol.Authpb.Role role in state.Roles)
            empty = empty.WithRole(new Role(role.Name.ToStringUtf8(), [.. role.KeyPermission.Select(Read)]));
        foreach (Protocol.Authpb.User user in state.Users)
            empty = empty.WithUser(new User(user.Name.ToStringUtf8(), user.Password.Memory, [.. user.Roles], user.Options?.NoPassword ?? false));
        return empty.With(enabled: state.Enabled, revision: state.Revision);
    }
}
