# Which streams exist, with which config, and on which worker each lives. Creates and deletes
# them. May include all rooms but extension/ and api/.
jetstream_sources += files(
  'alternates.c',
  'call_route.c',
  'catalog.c',
  'catalog_accounts.c',
  'catalog_broadcast.c',
  'catalog_change.c',
  'catalog_cluster.c',
  'catalog_far.c',
  'catalog_lead.c',
  'catalog_list.c',
  'catalog_place.c',
  'catalog_restore.c',
  'catalog_settle.c',
  'catalog_take.c',
  'far_ask.c',
  'founding.c',
  'step_down.c',
  'survey.c',
  'unfit.c',
  'leader_advisory.c',
  'leads.c',
  'meta_view.c',
  'members.c',
  'placement.c',
)
jetstream_tests += files(
  'founding_test.c',
  'placement_test.c',
)
world_tests += files(
  'catalog_test.c',
)
