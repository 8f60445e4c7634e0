# Key-value buckets as Redis databases: the calls of the port, and the rounds in which a bucket's
# leader runs them. commands/ has the commands.
jetstream_sources += files(
  'blocking.c',
  'channel.c',
  'database.c',
  'expired_keys.c',
  'key_message.c',
  'place_heap.c',
  'prefetch.c',
  'publish.c',
  'redis_call.c',
  'refresh.c',
  'request.c',
  'reserve.c',
  'round.c',
  'round_run.c',
  'unit.c',
  'unit_limits.c',
  'unit_run.c',
  'waiters.c',
  'watch.c',
  'writes.c',
)
subdir('collection')
subdir('commands')
subdir('script')
