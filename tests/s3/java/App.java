import io.nats.client.*;
import io.nats.client.api.*;
import java.io.OutputStream;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** An application with a stored key and default options. Its argument is "writer" or "reader". */
public class App {
    public static void main(String[] arguments) throws Exception {
        String role = arguments[0];
        Duration patience = Duration.ofMinutes(1);
        byte[] cat = new byte[3 << 20];
        Options options = Options.builder().server(System.getenv("NATS_URL")).connectionTimeout(patience)
            .userInfo(System.getenv("NATS_USER"), System.getenv("NATS_PASSWORD")).build();
        try (Connection nc = Nats.connect(options)) {
            nc.keyValueManagement().create(KeyValueConfiguration.builder().name("flags").maxHistoryPerKey(5).build());
            nc.objectStoreManagement().create(ObjectStoreConfiguration.builder("photos").build());
            KeyValue flags = nc.keyValue("flags");
            ObjectStore photos = nc.objectStore("photos");
            if (role.equals("writer")) {
                flags.update("dark", "on", flags.create("dark", "off".getBytes()));
                flags.delete("gone");
                flags.purge("gone");
                flags.purgeDeletes();
                for (String name : List.of("cat", "cat", "dog")) photos.put(name, cat);
                photos.delete("dog");
                nc.jetStream().publish("orders.new", "order".getBytes());
            }
            assert flags.get("dark").getValueAsString().equals("on");
            assert flags.keys().equals(List.of("dark"));
            assert flags.history("dark").size() == 2;
            CompletableFuture<String> watched = new CompletableFuture<>();
            flags.watch("dark", new KeyValueWatcher() {
                public void watch(KeyValueEntry entry) { watched.complete(entry.getValueAsString()); }
                public void endOfData() {}
            });
            assert watched.get().equals("on");
            assert photos.get("cat", OutputStream.nullOutputStream()).getSize() == cat.length;
            assert photos.getList().size() == 1;
            nc.getStreamContext("ORDERS").createOrUpdateConsumer(ConsumerConfiguration.builder().durable(role).build())
                .next().ackSync(patience);
            nc.jetStream().subscribe("orders.>").nextMessage(patience).ackSync(patience);
        }
    }
}
