<?php
// PHP's sessions in phpredis. Each request goes to one of the three servers. The CA is in SSL_CERT_FILE.

set_error_handler(fn ($level, $message) => throw new ErrorException($message));
$servers = array_map('parse_url', explode(' ', getenv('REDIS_URLS')));

function expect($found, $wanted): void
{
    if ($found !== $wanted) {
        throw new Exception('found ' . var_export($found, true) . ', wanted ' . var_export($wanted, true));
    }
}

function request(array $server, string $id, callable $page): mixed
{
    ini_set('session.save_handler', 'redis');
    session_save_path("tls://$server[host]:$server[port]?auth[user]=$server[user]&auth[pass]=$server[pass]");
    session_id($id);
    expect(session_start(), true);
    $result = $page();
    session_write_close();
    return $result;
}

[$one, $two, $three] = $servers;
$plain = new Redis();
$plain->connect("tls://$one[host]", $one['port']);
$plain->auth([$one['user'], urldecode($one['pass'])]);

$visit = fn () => $_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;
$id = session_create_id();
expect([request($one, $id, $visit), request($two, $id, $visit), request($three, $id, $visit)], [1, 2, 3]);

$cart = ['größe' => implode(array_map('chr', range(0, 255)))];
request($one, $id, fn () => $_SESSION['cart'] = $cart);

// A request that changes nothing renews the session.
expect($plain->expire("PHPREDIS_SESSION:$id", 86400), true);
expect(request($two, $id, fn () => $_SESSION['cart']), $cart);
$ttl = $plain->ttl("PHPREDIS_SESSION:$id");
expect($ttl > 0 && $ttl <= (int) ini_get('session.gc_maxlifetime'), true);

$loggedIn = request($three, $id, fn () => session_regenerate_id(true) ? session_id() : null);
expect([request($one, $loggedIn, $visit), $plain->exists("PHPREDIS_SESSION:$id")], [4, 0]);
expect(request($two, $loggedIn, fn () => session_destroy()), true);
expect(request($three, $loggedIn, $visit), 1);
