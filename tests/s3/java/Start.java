import io.nats.client.*;
import io.nats.client.api.*;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Scanner;

/** As tests/cluster/watchers/start/start.go. */
public class Start {
    static void start(String url, String user, String password) throws Exception {
        Duration patience = Duration.ofMinutes(10);
        Options options = Options.builder().server(url).connectionTimeout(patience).userInfo(user, password).build();
        JetStreamOptions patient = JetStreamOptions.builder().requestTimeout(patience).build();
        try (Connection nc = Nats.connect(options)) {
            KeyValueManagement buckets = nc.keyValueManagement(KeyValueOptions.builder(patient).build());
            for (KeyValueConfiguration.Builder bucket : List.of(
                     KeyValueConfiguration.builder("java"), KeyValueConfiguration.builder("cache"),
                     KeyValueConfiguration.builder("sessions").maxHistoryPerKey(5).ttl(Duration.ofMinutes(1)))) {
                buckets.create(bucket.build());
                buckets.update(bucket.build());
            }
            ObjectStoreManagement stores = nc.objectStoreManagement(ObjectStoreOptions.builder(patient).build());
            stores.create(ObjectStoreConfiguration.builder("java").build());
            stores.create(ObjectStoreConfiguration.builder("site").ttl(Duration.ofDays(14)).build());
            Map<String, String> team = Map.of("team", "shop");
            JetStreamManagement streams = nc.jetStreamManagement(patient);
            StreamConfiguration stream = StreamConfiguration.builder().name("JAVA").metadata(team).build();
            streams.addStream(stream);
            streams.updateStream(stream);
            ConsumerConfiguration consumer = ConsumerConfiguration.builder().durable("shop").metadata(team).build();
            streams.createConsumer("JAVA", consumer);
            streams.addOrUpdateConsumer("JAVA", consumer);
            nc.jetStream(patient).subscribe(null, PullSubscribeOptions.builder().stream("JAVA").configuration(consumer).build());
        }
    }

    public static void main(String[] arguments) throws Exception {
        for (Scanner input = new Scanner(System.in); input.hasNext(); System.out.println("ok"))
            start(input.next(), input.next(), input.next());
    }
}
