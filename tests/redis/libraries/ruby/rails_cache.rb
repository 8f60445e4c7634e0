# Rails' RedisCacheStore, with a store on each server. The CA is in SSL_CERT_FILE.
require "logger"
require "active_support"
require "active_support/cache"
require "active_support/core_ext/numeric"
require "active_support/core_ext/integer"
require "active_support/cache/redis_cache_store"

def expect(found, wanted)
  raise "found #{found.inspect[0, 500]}, wanted #{wanted.inspect[0, 500]}" unless found == wanted
end

# By default, the store takes a lost connection for a miss.
strict = ->(method:, returning:, exception:) { raise exception }
one, two, three = ENV.fetch("REDIS_URLS").split.map do |url|
  ActiveSupport::Cache.lookup_store(:redis_cache_store, url: url, error_handler: strict)
end
ttl = ->(key) { three.redis.with { |redis| redis.ttl(key) } }

cart = { items: %w[tea größe], picture: Random.new(1).bytes(100_000) }
expect one.fetch(["carts", 1], expires_in: 1.hour) { cart }, cart
expect two.fetch(["carts", 1]) { raise "a miss" }, cart
expect ttl["carts/1"].between?(1, 3600), true
expect two.write("carts/1", "other", unless_exist: true), false
expect two.write("carts/2", "first", unless_exist: true), true

pages = (0...150).to_h { |n| ["pages/#{n}", "page #{n}"] }
one.write_multi(pages)
expect two.read_multi(*pages.keys, "missing"), pages
expect three.fetch_multi("pages/0", "new") { |key| "made #{key}" }, { "pages/0" => "page 0", "new" => "made new" }
expect one.read("new"), "made new"
two.delete_matched("pages/1*")
expect three.read_multi(*pages.keys).keys, pages.keys.grep_v(%r{^pages/1})
one.delete("pages/2")
expect [two.exist?("pages/2"), two.exist?("pages/3")], [false, true]

expect [one.increment("hits", 1, expires_in: 1.hour), two.increment("hits", 10), three.decrement("hits", 2)], [1, 11, 9]
expect [one.read("hits", raw: true), ttl["hits"].between?(1, 3600)], ["9", true]

# Rails hides an expired entry by itself, so this asks the server.
one.write("brief", "x", expires_in: 0.3.seconds)
sleep 0.05 until ttl["brief"] == -2

two.clear
expect three.read_multi("carts/1", "pages/3", "new"), {}
