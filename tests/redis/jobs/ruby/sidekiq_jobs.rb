# Sidekiq. lib/resp/jobs.py describes the input and output. The CA is in SSL_CERT_FILE.
require "sidekiq"

IS_WORKER = ARGV.first == "work"
require "sidekiq/cli" if IS_WORKER

Sidekiq.redis = { url: ENV.fetch("REDIS_URLS") }

def record(event, name)
  File.write(ENV.fetch("JOB_RECORD"), "#{event} #{name} #{Time.now.to_f}\n", mode: "a")
end

class Job
  include Sidekiq::Worker
  sidekiq_retry_in { 1 }

  def perform(name, _payload)
    # Sidekiq does not tell a job which attempt it is.
    if name.start_with?("retried") && Sidekiq.redis { |redis| redis.incr("attempts:#{name}") } == 1
      record("failed", name)
      raise "the first attempt fails"
    end
    record("done", name)
  end
end

if IS_WORKER
  Sidekiq::CLI.instance.parse(["--require", File::NULL])
  Sidekiq::CLI.instance.run(boot_app: false)
else
  $stdin.each_line do |line|
    name, payload = line.split
    name.start_with?("delayed") ? Job.perform_in(1, name, payload) : Job.perform_async(name, payload)
    record("queued", name)
  rescue Redis::BaseError => error
    warn "#{name} #{error.message}"
    record("refused", name)
  end
end
