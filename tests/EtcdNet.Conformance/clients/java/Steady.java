// A grpc-java client that keeps one watch and one lease: addresses, password. SteadyScript.cs describes its commands.
// It has no generated code, so messages are built from the field numbers of etcd's rpc.proto.
import com.google.protobuf.ByteString;
import com.google.protobuf.UnknownFieldSet;
import com.google.protobuf.UnknownFieldSet.Field;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.netty.NettyChannelBuilder;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Predicate;
import java.util.stream.Collectors;

public final class Steady {
    private static final long PATIENT_MICROSECONDS = 60_000_000;
    private static final UnknownFieldSet KEY = message(text("java"));
    private static final UnknownFieldSet LONG_KEY = message(text("k".repeat(100_000)));

    private final Channel channel;
    private final String password;
    private final UnknownFieldSet lease;
    private final Call watch;

    private Steady(String address, String password) {
        String[] parts = address.split(":");
        channel = NettyChannelBuilder.forAddress(new InetSocketAddress(parts[0], Integer.parseInt(parts[1])))
            .usePlaintext().build();
        this.password = password;
        String token = login().join();
        lease = message(unary("Lease/LeaseGrant", message(number(600)), token).join().getField(2));
        Field create = Field.newBuilder().addLengthDelimited(message(text("idle")).toByteString()).build();
        // Field 4 of a response is canceled, and field 11 has the events.
        watch = new Call("Watch/Watch", CallOptions.DEFAULT, token, reply -> reply.hasField(4) || reply.hasField(11));
        watch.grpc.sendMessage(message(create));
        watch.first.join();
    }

    public static void main(String[] arguments) throws IOException {
        var client = new Steady(arguments[0].split(",")[0], arguments[1]);
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null;) {
            String[] words = line.split(" ");
            System.out.println(switch (words[0]) {
                case "call" -> "failed: " + client.call();
                case "abandon" -> "abandoned: "
                    + client.abandon(Arrays.stream(words).skip(1).mapToLong(Long::parseLong).toArray());
                default -> "failed: " + client.awaitEvent();
            });
        }
    }

    private String call() {
        CompletableFuture<String> login = login();
        Map<String, CompletableFuture<Boolean>> calls = Map.of(
            "put", login.thenCompose(token -> unary("KV/Put", KEY, token)).thenApply(reply -> true),
            "get", login.thenCompose(token -> unary("KV/Range", KEY, token)).thenApply(reply -> true),
            // Field 3 is the TTL, which an expired lease lacks.
            "renew", login.thenCompose(token -> unary("Lease/LeaseKeepAlive", lease, token))
                .thenApply(reply -> reply.hasField(3)));
        return calls.keySet().stream().filter(name -> !succeeds(calls.get(name))).collect(Collectors.joining(" "));
    }

    private int abandon(long[] waits) {
        String token = login().join();
        var requests = List.of(Map.entry("KV/Put", KEY), Map.entry("KV/Range", KEY), Map.entry("KV/Range", LONG_KEY));
        int abandoned = 0;
        for (long microseconds : waits) {
            for (var request : requests) {
                Call hurried = start(request.getKey(), request.getValue(), token, microseconds);
                abandoned += succeeds(hurried.result) ? 0 : 1;
                Call canceled = start(request.getKey(), request.getValue(), token, PATIENT_MICROSECONDS);
                LockSupport.parkNanos(microseconds * 1000);
                canceled.grpc.cancel("no longer needed", null);
                abandoned += succeeds(canceled.result) ? 0 : 1;
            }
        }
        return abandoned;
    }

    private String awaitEvent() {
        return succeeds(watch.result.orTimeout(30, TimeUnit.SECONDS).thenApply(reply -> reply.hasField(11)))
            ? "" : "watch";
    }

    private CompletableFuture<String> login() {
        return password.isEmpty()
            ? CompletableFuture.completedFuture("")
            : unary("Auth/Authenticate", message(text("root"), text(password)), "")
                .thenApply(reply -> reply.getField(2).getLengthDelimitedList().get(0).toStringUtf8());
    }

    private CompletableFuture<UnknownFieldSet> unary(String method, UnknownFieldSet request, String token) {
        return start(method, request, token, PATIENT_MICROSECONDS).result;
    }

    private Call start(String method, UnknownFieldSet request, String token, long microseconds) {
        // Like jetcd, wait for a connection instead of failing during the backoff.
        var options = CallOptions.DEFAULT.withWaitForReady().withDeadlineAfter(microseconds, TimeUnit.MICROSECONDS);
        var call = new Call(method, options, token, reply -> true);
        call.grpc.sendMessage(request);
        call.grpc.halfClose();
        return call;
    }

    private static boolean succeeds(CompletableFuture<?> call) {
        return call.handle((value, error) -> error == null && !Boolean.FALSE.equals(value)).join();
    }

    private static Field text(String value) {
        return Field.newBuilder().addLengthDelimited(ByteString.copyFromUtf8(value)).build();
    }

    private static Field number(long value) {
        return Field.newBuilder().addVarint(value).build();
    }

    /** Returns a message whose fields are numbered from 1. */
    private static UnknownFieldSet message(Field... fields) {
        UnknownFieldSet.Builder builder = UnknownFieldSet.newBuilder();
        for (int i = 0; i < fields.length; i++) {
            builder.addField(i + 1, fields[i]);
        }
        return builder.build();
    }

    /** A started call. Its result is the first response that satisfies a condition. */
    private final class Call extends ClientCall.Listener<UnknownFieldSet> {
        final CompletableFuture<UnknownFieldSet> first = new CompletableFuture<>();
        final CompletableFuture<UnknownFieldSet> result = new CompletableFuture<>();
        final ClientCall<UnknownFieldSet, UnknownFieldSet> grpc;
        private final Predicate<UnknownFieldSet> isResult;

        Call(String method, CallOptions options, String token, Predicate<UnknownFieldSet> isResult) {
            this.isResult = isResult;
            var type = method.equals("Watch/Watch") || method.equals("Lease/LeaseKeepAlive")
                ? MethodDescriptor.MethodType.BIDI_STREAMING : MethodDescriptor.MethodType.UNARY;
            grpc = channel.newCall(
                MethodDescriptor.newBuilder(new Messages(), new Messages())
                    .setType(type).setFullMethodName("etcdserverpb." + method).build(),
                options);
            var headers = new Metadata();
            if (!token.isEmpty()) {
                headers.put(Metadata.Key.of("token", Metadata.ASCII_STRING_MARSHALLER), token);
            }
            grpc.start(this, headers);
            grpc.request(Integer.MAX_VALUE);
        }

        @Override
        public void onMessage(UnknownFieldSet reply) {
            first.complete(reply);
            if (isResult.test(reply)) {
                result.complete(reply);
            }
        }

        @Override
        public void onClose(Status status, Metadata trailers) {
            first.completeExceptionally(status.asException());
            result.completeExceptionally(status.asException());
        }
    }

    private static final class Messages implements MethodDescriptor.Marshaller<UnknownFieldSet> {
        @Override
        public InputStream stream(UnknownFieldSet message) {
            return message.toByteString().newInput();
        }

        @Override
        public UnknownFieldSet parse(InputStream stream) {
            try {
                return UnknownFieldSet.parseFrom(stream);
            } catch (IOException error) {
                throw new UncheckedIOException(error);
            }
        }
    }
}
