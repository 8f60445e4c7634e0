# A request of the JetStream API under way: who asked, the answer, its errors, advisories, and its
# way to another server. Also the root of JetStream on a worker, and a replicated group as tools see
# it. May include config/ and index/.
jetstream_sources += files(
  'account_hash.c',
  'advisory.c',
  'api_error.c',
  'call.c',
  'change_log.c',
  'cluster_clock.c',
  'remote_pulls.c',
  'remote_reads.c',
  'remote_request.c',
  'group_view.c',
  'jetstream_root.c',
  'late_answer.c',
  'misspelt_fields.c',
  'misspelt_headers.c',
  'restriction.c',
  'server_id.c',
)
jetstream_tests += files(
  'api_error_test.c',
)
