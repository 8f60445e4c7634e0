// Counts with Jedis, Lettuce and Redisson through Sentinel. tests/redis/sentinel_tests.py runs it.
import module java.base;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.masterreplica.MasterReplica;
import org.redisson.Redisson;
import org.redisson.api.redisnode.RedisNodes;
import org.redisson.config.Config;
import redis.clients.jedis.CommandArguments;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.Protocol;
import redis.clients.jedis.RedisSentinelClient;
import redis.clients.jedis.SslOptions;

static final Duration TIMEOUT = Duration.ofSeconds(5);

record Sentinels(List<URI> all, String user, String password) {
    static Sentinels in(String variable) {
        var all = Stream.of(System.getenv(variable).split(" ")).map(URI::create).toList();
        var login = all.getFirst().getUserInfo().split(":", 2);
        return new Sentinels(all, login[0], login[1]);
    }
}

String serverIn(String clientInfo) {
    return clientInfo.replaceAll("(?s).*laddr=(\\S+).*", "$1");
}

Callable<String> jedis(Sentinels sentinels, String key) {
    var login = DefaultJedisClientConfig.builder().user(sentinels.user).password(sentinels.password)
            .sslOptions(SslOptions.defaults()).timeoutMillis((int) TIMEOUT.toMillis()).build();
    var hosts = sentinels.all.stream().map(url -> new HostAndPort(url.getHost(), url.getPort())).collect(Collectors.toSet());
    var client = RedisSentinelClient.builder().masterName("mymaster").sentinels(hosts)
            .clientConfig(login).sentinelClientConfig(login).build();
    var info = new CommandArguments(Protocol.Command.CLIENT).add("INFO");
    return () -> client.incr(key) + " " + serverIn(new String((byte[]) client.executeCommand(info)));
}

Callable<String> lettuce(Sentinels sentinels, String key) {
    var uri = RedisURI.builder().withSentinelMasterId("mymaster").withTimeout(TIMEOUT);
    sentinels.all.forEach(url -> uri.withSentinel(RedisURI.create(url)));
    uri.withSsl(true).withAuthentication(sentinels.user, sentinels.password);
    var client = MasterReplica.connect(RedisClient.create(), StringCodec.UTF8, uri.build()).sync();
    return () -> client.incr(key) + " " + serverIn(client.clientInfo());
}

Callable<String> redisson(Sentinels sentinels, String key) {
    var config = new Config().setUsername(sentinels.user).setPassword(sentinels.password).setNettyThreads(2);
    var servers = config.useSentinelServers().setMasterName("mymaster").setTimeout((int) TIMEOUT.toMillis())
            .setSentinelUsername(sentinels.user).setSentinelPassword(sentinels.password)
            .setMasterConnectionMinimumIdleSize(1).setSlaveConnectionMinimumIdleSize(1);
    sentinels.all.forEach(url -> servers.addSentinelAddress("rediss://" + url.getHost() + ":" + url.getPort()));
    var client = Redisson.create(config);
    var lock = client.getLock(key + ":lock"); // Its first lock tries WAITAOF.
    lock.lock();
    lock.unlock();
    return () -> {
        var count = client.getAtomicLong(key).incrementAndGet();
        var master = client.getRedisNodes(RedisNodes.SENTINEL_MASTER_SLAVE).getMaster().getAddr();
        return count + " " + master.getAddress().getHostAddress() + ":" + master.getPort();
    };
}

void count(String key, Callable<String> step) {
    while (true) {
        var began = System.nanoTime();
        String result;
        try {
            result = "count " + step.call();
        } catch (Exception error) {
            result = "error " + error.toString().replace('\n', ' ');
        }
        IO.println(String.format(Locale.ROOT, "%s step %.3f %s", key, (System.nanoTime() - began) / 1e9, result));
        LockSupport.parkNanos(Duration.ofMillis(200).toNanos());
    }
}

// As `keytool -importcert` would.
void trust(Path ca) throws Exception {
    var store = KeyStore.getInstance("JKS");
    var file = Path.of(System.getenv("HOME"), "truststore.jks");
    store.load(null, null);
    try (var in = Files.newInputStream(ca); var out = Files.newOutputStream(file)) {
        store.setCertificateEntry("ca", CertificateFactory.getInstance("X.509").generateCertificate(in));
        store.store(out, "changeit".toCharArray());
    }
    System.setProperty("javax.net.ssl.trustStore", file.toString());
}

void main() throws Exception {
    var steps = new TreeMap<String, Callable<String>>();
    trust(Path.of(System.getenv("REDIS_CA")));
    Map.of("direct", Sentinels.in("REDIS_URLS"), "balanced", Sentinels.in("BALANCER_URL")).forEach((way, sentinels) -> {
        steps.put("Jedis:" + way, jedis(sentinels, "Jedis:" + way));
        steps.put("Lettuce:" + way, lettuce(sentinels, "Lettuce:" + way));
        steps.put("Redisson:" + way, redisson(sentinels, "Redisson:" + way));
    });
    steps.forEach((key, step) -> Thread.ofPlatform().start(() -> count(key, step)));
}
