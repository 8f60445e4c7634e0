import static java.nio.charset.StandardCharsets.UTF_8;

import io.nats.client.Connection;
import io.nats.client.Nats;
import io.nats.client.ObjectStore;
import io.nats.client.ObjectStoreOptions;
import io.nats.client.Options;
import io.nats.client.api.ObjectMeta;
import java.time.Duration;

/** Uses the bucket "one". Each argument is "put NAME TEXT", "get NAME", "rename NAME NEW" or "delete NAME". */
public class Objects {
    public static void main(String[] steps) throws Exception {
        Duration patience = Duration.ofMinutes(1);
        Options options = Options.builder().server(System.getenv("NATS_URL")).connectionTimeout(patience).build();
        try (Connection connection = Nats.connect(options)) {
            ObjectStore store =
                connection.objectStore("one", ObjectStoreOptions.builder().jsRequestTimeout(patience).build());
            for (String step : steps) {
                String[] words = step.split(" ");
                switch (words[0]) {
                    case "put" -> store.put(words[1], words[2].getBytes(UTF_8));
                    case "get" -> store.get(words[1], System.out);
                    case "rename" -> store.updateMeta(words[1], ObjectMeta.objectName(words[2]));
                    case "delete" -> store.delete(words[1]);
                    default -> throw new IllegalArgumentException(step);
                }
            }
        }
    }
}
