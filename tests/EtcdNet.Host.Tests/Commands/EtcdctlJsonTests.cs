using System.Text.Json;
using EtcdNet.Cli.Commands;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;

namespace EtcdNet.Host.Tests.Commands;

/// <summary>Tests the messages that <see cref="EtcdctlJson"/> writes without their descriptors.</summary>
public sealed class EtcdctlJsonTests
{
    [Fact]
    public void Every_field_is_written_in_order_unless_it_is_zero()
    {
        var header = new ResponseHeader { ClusterId = ulong.MaxValue, MemberId = 1, Revision = 2, RaftTerm = 3 };
        var pair = new KeyValue
        {
            Key = ByteString.CopyFrom(0xfb, 0xff), CreateRevision = 1, ModRevision = 2, Version = 3,
            Value = ByteString.CopyFrom(0), Lease = -4,
        };
        var range = new RangeResponse { Header = header, Kvs = { pair, new KeyValue() }, More = true, Count = 5 };
        foreach (IMessage message in (IMessage[])[header, pair, range])
        {
            Assert.Equal(
                message.Descriptor.Fields.InFieldNumberOrder().Select(static each => each.Name),
                JsonElement.Parse(EtcdctlJson.Format(message)).EnumerateObject().Select(static each => each.Name));
        }
        Assert.Equal(
            """{"header":{"cluster_id":18446744073709551615,"member_id":1,"revision":2,"raft_term":3},"kvs":[{"key":"""
            + "\"+/8=\"" + ""","create_revision":1,"mod_revision":2,"version":3,"value":"AA==","lease":-4},{}],"""
            + "\"more\":true,\"count\":5}",
            EtcdctlJson.Format(range));
        Assert.Equal("""{"header":{}}""", EtcdctlJson.Format(new RangeResponse { Header = new() }));
    }
}
