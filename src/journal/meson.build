journal_sources = files(
  'checkpointer.c',
  'clean_erase.c',
  'clean_pack.c',
  'clean_round.c',
  'cleaner.c',
  'index_dir.c',
  'journal.c',
  'journal_backlog.c',
  'journal_pause.c',
  'journal_recovery.c',
  'journal_store.c',
  'progress.c',
  'replica.c',
  'replica_apply.c',
  'replica_reappend.c',
  'replica_digest.c',
  'replica_engine.c',
  'replica_entries.c',
  'replica_fetch.c',
  'replica_fill.c',
  'replica_fill_receive.c',
  'replica_fill_send.c',
  'replica_greet.c',
  'replica_log.c',
  'replica_lost.c',
  'replica_notice.c',
  'replica_quiet.c',
  'replica_renew.c',
  'replica_room.c',
  'replica_send.c',
  'replica_slow_disk.c',
  'replica_start.c',
  'replica_status.c',
  'replica_state.c',
  'replica_tail.c',
  'replica_ticks.c',
  'replica_urgency.c',
  'replica_witness.c',
  'retire.c',
  'scrubber.c',
  'witness_save.c',
)
journal_lib = static_library('journal', journal_sources, include_directories: inc, dependencies: [base_dep, proto_dep, io_dep, store_dep])
journal_dep = declare_dependency(link_with: journal_lib, include_directories: inc, dependencies: [base_dep, proto_dep, io_dep, store_dep, consensus_dep])

journal_tests = [
  'checkpointer_test',
  'journal_backlog_test',
  'journal_pause_test',
  'journal_recovery_test',
  'journal_test',
  'replica_tail_test',
  'scrubber_test',
]
if has_clusters
  journal_tests += 'consensus_test'
endif
foreach name : journal_tests
  test(name, executable(name, name + '.c', dependencies: [journal_dep, cmocka]), suite: ['unit', 'threads'])
endforeach
