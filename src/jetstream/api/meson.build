# The endpoints of $JS.API, $JS.ACK and $JS.FC: routes a request to the home of its stream, or to
# its leader on another server, and answers it. May include extension/ and what is below it.
jetstream_sources += files(
  'api.c',
  'api_consumer.c',
  'api_msg_get.c',
  'api_step_down.c',
  'api_stream.c',
  'api_table.c',
  'consumer_route.c',
  'direct_batch.c',
  'direct_get.c',
  'direct_message.c',
  'direct_query.c',
  'direct_rights.c',
  'direct_share.c',
  'domain.c',
  'forward.c',
  'msg_answer.c',
  'plain_call.c',
  'shared_request.c',
  'subjects_page.c',
)
world_tests += files(
  'long_config_test.c',
  'api_test.c',
  'direct_get_test.c',
  'subjects_page_test.c',
)
