# raft/: Replicated groups: Raft around the engine of src/consensus, snapshots, rollback detection.
# maintenance/: Reclaims, compresses, erases and scrubs the log.
journal_sources = files(
  'checkpointer.c',
  'group_share.c',
  'index_dir.c',
  'index_read.c',
  'journal.c',
  'journal_backlog.c',
  'journal_pause.c',
  'journal_recovery.c',
  'journal_store.c',
  'kept_state.c',
  'offline.c',
  'outcomes.c',
  'progress.c',
  'retire.c',
  'space_budget.c',
  'store_space.c',
  'volume_room.c',
  'maintenance/clean_erase.c',
  'maintenance/clean_pack.c',
  'maintenance/clean_room.c',
  'maintenance/clean_round.c',
  'maintenance/clean_shorten.c',
  'maintenance/cleaner.c',
  'maintenance/index_watch.c',
  'maintenance/scrubber.c',
  'raft/catch_up.c',
  'raft/replica.c',
  'raft/replica_apply.c',
  'raft/replica_bulk.c',
  'raft/replica_digest.c',
  'raft/replica_engine.c',
  'raft/replica_entries.c',
  'raft/replica_fetch.c',
  'raft/replica_fill.c',
  'raft/replica_fill_receive.c',
  'raft/replica_fill_send.c',
  'raft/replica_greet.c',
  'raft/replica_hold.c',
  'raft/replica_log.c',
  'raft/replica_lost.c',
  'raft/replica_notice.c',
  'raft/replica_pace.c',
  'raft/replica_quiet.c',
  'raft/replica_reappend.c',
  'raft/replica_renew.c',
  'raft/replica_restart.c',
  'raft/replica_room.c',
  'raft/replica_send.c',
  'raft/replica_shown.c',
  'raft/replica_slow_disk.c',
  'raft/replica_start.c',
  'raft/replica_state.c',
  'raft/replica_status.c',
  'raft/replica_tail.c',
  'raft/replica_ticks.c',
  'raft/replica_tie.c',
  'raft/replica_urgency.c',
  'raft/replica_witness.c',
  'raft/witness_save.c',
)
journal_lib = static_library('journal', journal_sources, include_directories: inc, dependencies: [base_dep, proto_dep, io_dep, store_dep])
journal_dep = declare_dependency(link_with: journal_lib, include_directories: inc, dependencies: [base_dep, proto_dep, io_dep, store_dep, consensus_dep])

journal_tests = [
  'checkpointer_test',
  'journal_backlog_test',
  'journal_pause_test',
  'journal_recovery_test',
  'journal_test',
  'space_budget_test',
  'maintenance/scrubber_test',
  'raft/catch_up_test',
  'raft/replica_tail_test',
]
if has_clusters
  journal_tests += 'raft/consensus_test'
endif
foreach path : journal_tests
  name = fs.name(path)
  test(name, executable(name, path + '.c', dependencies: [journal_dep, cmocka]), suite: ['unit', 'threads'])
endforeach
