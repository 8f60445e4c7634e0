<?php
// Laravel's queue with phpredis, and the loop of `artisan queue:work`.
// lib/resp/jobs.py describes the input and output. The CA is in SSL_CERT_FILE.

require 'Illuminate/autoload.php';

use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Queue\{Capsule\Manager, Worker, WorkerOptions};

function record(string $event, string $name): void
{
    file_put_contents(getenv('JOB_RECORD'), "$event $name " . microtime(true) . "\n", FILE_APPEND);
}

class Job
{
    public function fire($job, array $data): void
    {
        if (str_starts_with($data['name'], 'retried') && $job->attempts() === 1) {
            record('failed', $data['name']);
            throw new RuntimeException('the first attempt fails');
        }
        record('done', $data['name']);
        $job->delete();
    }
}

class Printer implements ExceptionHandler
{
    public function report(Throwable $e) { echo $e->getMessage(), "\n"; }
    public function shouldReport(Throwable $e) { return true; }
    public function render($request, Throwable $e) { throw $e; }
    public function renderForConsole($output, Throwable $e) { throw $e; }
}

$url = parse_url(getenv('REDIS_URLS'));
$server = ['scheme' => 'tls', 'host' => $url['host'], 'port' => $url['port'], 'password' => [$url['user'], urldecode($url['pass'])]];

$queue = new Manager;
$app = $queue->getContainer();
$app->instance('redis', new Illuminate\Redis\RedisManager($app, 'phpredis', ['default' => $server]));
$app->instance('events', new Illuminate\Events\Dispatcher($app));
// These are the values of a new application's config/queue.php.
$queue->addConnection(['driver' => 'redis', 'connection' => 'default', 'queue' => 'default', 'retry_after' => 90, 'block_for' => null]);

if ($argv[1] === 'work') {
    $worker = new Worker($queue->getQueueManager(), $app['events'], new Printer, fn () => false);
    exit($worker->daemon('default', 'default', new WorkerOptions(backoff: 1, maxTries: 2)));
}
while ($line = fgets(STDIN)) {
    [$name, $payload] = explode(' ', trim($line));
    try {
        $jobs = $queue->getConnection();
        // Laravel rounds the time down to a second.
        $data = compact('name', 'payload');
        str_starts_with($name, 'delayed') ? $jobs->later(2, Job::class, $data) : $jobs->push(Job::class, $data);
        record('queued', $name);
    } catch (RedisException $error) {
        echo "$name {$error->getMessage()}\n";
        record('refused', $name);
    }
}
