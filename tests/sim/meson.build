# disk_sim.c stands before the io library and takes the place of its disk.
sim_inc = include_directories('.')
# The files that several programs share are compiled once. A program takes their objects, which come before any library.
sim_lib = static_library(
  'sim',
  'clock_sim.c',
  'delivery_hear.c',
  'delivery_model.c',
  'delivery_ops.c',
  'delivery_sim.c',
  'disk_sim.c',
  'file_damage.c',
  'heavy_damage.c',
  'index_sim.c',
  'jetstream_sim.c',
  'lead_sim.c',
  'ledger.c',
  'life_sim.c',
  'link_sim.c',
  'machine_sim.c',
  'marks_sim.c',
  'offload_sim.c',
  'poll_sim.c',
  'random_sim.c',
  'seed_sim.c',
  'seeds_sim.c',
  'state_sim.c',
  'timed_look.c',
  'timed_model.c',
  'timed_ops.c',
  'timed_sim.c',
  'whole_batches.c',
  'whole_damage.c',
  'whole_look.c',
  'whole_ops.c',
  'whole_sim.c',
  include_directories: sim_inc,
  c_args: get_option('b_sanitize') == 'none' ? [] : ['-DSLOWDOWN=10'],
  dependencies: [jetstream_dep, cmocka],
)
disk_objects = sim_lib.extract_objects('disk_sim.c', 'clock_sim.c')
worker_objects = [disk_objects, sim_lib.extract_objects('poll_sim.c', 'random_sim.c')]
seeds_object = sim_lib.extract_objects('seeds_sim.c')
link_object = sim_lib.extract_objects('link_sim.c')
marks_object = sim_lib.extract_objects('marks_sim.c')

log_sim_test = executable('log_sim_test', 'log_sim_test.c', 'mutant_log_commit.c', 'mutants.c', objects: [disk_objects, seeds_object], include_directories: sim_inc, dependencies: [store_dep, cmocka])
test('log_sim_test', log_sim_test, suite: 'sim')
start_sim_test = executable('start_sim_test', 'start_sim_test.c', objects: disk_objects, include_directories: sim_inc, dependencies: [store_dep, cmocka])
test('start_sim_test', start_sim_test, suite: 'sim')
zeros_sim_test = executable('zeros_sim_test', 'zeros_sim_test.c', objects: disk_objects, include_directories: sim_inc, dependencies: [store_dep, cmocka])
test('zeros_sim_test', zeros_sim_test, suite: 'sim')

replica_sim_test = executable('replica_sim_test', 'replica_sim_test.c', '../rig/consensus_fake.c', objects: [worker_objects, seeds_object], include_directories: [sim_inc, test_inc], dependencies: [journal_dep, cmocka])
test('replica_sim_test', replica_sim_test, suite: 'sim')
one_replica_sim_test = executable('one_replica_sim_test', 'one_replica_sim_test.c', objects: worker_objects, include_directories: sim_inc, dependencies: [journal_dep, cmocka])
test('one_replica_sim_test', one_replica_sim_test, suite: 'sim')
if has_clusters
  replica_engine_sim_test = executable('replica_engine_sim_test', 'replica_sim_test.c', '../rig/consensus_real.c', objects: [worker_objects, seeds_object], include_directories: [sim_inc, test_inc], dependencies: [journal_dep, cmocka])
  test('replica_engine_sim_test', replica_engine_sim_test, suite: 'sim')
endif

# clock_sim.c and offload_sim.c take the place of its clock and its threads.
sim_objects = [worker_objects, sim_lib.extract_objects('seed_sim.c', 'life_sim.c', 'index_sim.c', 'jetstream_sim.c', 'lead_sim.c', 'offload_sim.c', 'state_sim.c', 'machine_sim.c', 'file_damage.c', 'heavy_damage.c')]
sims = {
  'blob': [],
  'delivery': sim_lib.extract_objects('delivery_sim.c', 'delivery_ops.c', 'delivery_hear.c', 'delivery_model.c'),
  'erase': marks_object,
  'jetstream': [],
  'timed': sim_lib.extract_objects('timed_sim.c', 'timed_ops.c', 'timed_look.c', 'timed_model.c'),
  'whole': sim_lib.extract_objects('whole_sim.c', 'whole_ops.c', 'whole_batches.c', 'whole_damage.c', 'whole_look.c', 'ledger.c'),
}
own_sources = {'blob': mutant_blob_table, 'jetstream': 'jetstream_model.c'}
foreach sim, objects : sims
  name = sim + '_sim_test'
  sim_test = executable(name, name + '.c', own_sources.get(sim, []), objects: [objects, seeds_object, sim_objects], include_directories: sim_inc, dependencies: [jetstream_dep, cmocka])
  test(name, sim_test, suite: 'sim')
endforeach
test(
  'machine_sim_test',
  executable('machine_sim_test', 'machine_sim_test.c', objects: sim_objects, include_directories: sim_inc, dependencies: [jetstream_dep, cmocka]),
  suite: 'sim',
)
test(
  'link_sim_test',
  executable('link_sim_test', 'link_sim_test.c', objects: [link_object, sim_objects], include_directories: sim_inc, dependencies: [jetstream_dep, cmocka]),
  suite: 'sim',
)
if has_clusters
  consensus_sim_test = executable(
    'consensus_sim_test',
    'consensus_sim_test.c',
    'consensus_disk.c',
    'consensus_host.c',
    'consensus_restart.c',
    'consensus_scenarios.c',
    'consensus_sim.c',
    'consensus_world.c',
    objects: seeds_object,
    include_directories: sim_inc,
    dependencies: [journal_dep, cmocka],
  )
  test('consensus_sim_test', consensus_sim_test, suite: 'sim')
  mutated_calls = ['cluster_clock_hear', 'cluster_clock_now_ns', 'journal_confirm', 'peer_heartbeats_epoch', 'replica_apply', 'replica_sendable', 'replica_cut', 'replica_diverged', 'replica_floor', 'replica_receive', 'replica_write_note', 'stream_snapshot_write', 'witness_file_read', 'witness_is_waiting', 'witness_load', 'witness_on_message']
  mutated_calls += ['census_take', 'consumer_set_on_stored', 'group_health', 'health_visit', 'origin_check_admits', 'journal_is_behind', 'puback_send', 'retained_on_removed', 'stream_enforce_limits', 'stream_expire', 'stream_group_ops']
  mutated_calls += ['blob_fingerprint', 'catch_up_is_done', 'witness_has_dropped_block', 'serve_obstacles', 'stream_awaits_next_leader']
  mutated_calls += ['journal_lock_first', 'journal_note_commit', 'txn_on_applied', 'txn_on_overdue']
  mutated_calls += ['bus_publish', 'consumer_limits_deliveries', 'consumer_reset', 'delivery_send']
  mutated_calls += ['bucket_change_refuse_outdated', 'object_chunks_release', 'object_commit']
  mutated_calls += ['chunk_sweep_release', 'stream_is_cut_off_read_replica', 'sequence_jump_is_wanted']
  mutated_calls += ['slot_receipts_find', 'slot_receipts_first', 'slot_receipts_load', 'object_call_has_expired', 'answer_ahead_send', 'fence_note_arrival']
  mutated_calls += ['journal_queue_pause', 'round_entry_apply', 'round_entry_propose', 'waiters_are_before']
  cluster_sim_test = executable(
    'cluster_sim_test',
    'cluster_sim_test.c',
    'cluster_account_scenarios.c',
    'cluster_ambush.c',
    'cluster_bucket.c',
    'cluster_bucket_steps.c',
    'cluster_clients.c',
    'cluster_clock_scenarios.c',
    'cluster_consumer_scenarios.c',
    'cluster_database.c',
    'cluster_dedup_scenarios.c',
    'cluster_deliveries.c',
    'cluster_delivery_scenarios.c',
    'cluster_disk_scenarios.c',
    'cluster_failover.c',
    'cluster_failover_scenarios.c',
    'cluster_read_replica_scenarios.c',
    'cluster_read_scenarios.c',
    'cluster_redis_calls.c',
    'cluster_redis_clients.c',
    'cluster_redis_keys.c',
    'cluster_redis_mutants.c',
    'cluster_redis_rivals.c',
    'cluster_redis_scenarios.c',
    'cluster_redis_waiter_scenarios.c',
    'cluster_region_scenarios.c',
    'cluster_regions.c',
    'cluster_restart_scenarios.c',
    'cluster_retention.c',
    'cluster_return_scenarios.c',
    'cluster_rot_scenarios.c',
    'cluster_stale_scenarios.c',
    'cluster_damage.c',
    'cluster_erase_scenarios.c',
    'cluster_expiry_scenarios.c',
    'cluster_faults.c',
    'cluster_handoff_scenarios.c',
    'cluster_healing.c',
    'cluster_healing_scenarios.c',
    'cluster_copies.c',
    'cluster_followers.c',
    'cluster_host_scenarios.c',
    'cluster_last_copy_scenarios.c',
    'cluster_ledger.c',
    'cluster_link_scenarios.c',
    'cluster_links.c',
    'cluster_loss_scenarios.c',
    'cluster_mutants.c',
    'cluster_object_clients.c',
    'cluster_object_history.c',
    'cluster_object_mutants.c',
    'cluster_object_parts.c',
    'cluster_object_scenarios.c',
    'cluster_operator.c',
    'cluster_operator_scenarios.c',
    'cluster_pair_scenarios.c',
    'cluster_scenarios.c',
    'cluster_sim.c',
    'cluster_state_scenarios.c',
    'cluster_sync_scenarios.c',
    'cluster_transfers.c',
    'cluster_txn_scenarios.c',
    'cluster_watch.c',
    'cluster_watchers.c',
    'cluster_wide_scenarios.c',
    'cluster_world.c',
    objects: [link_object, marks_object, sim_objects],
    include_directories: sim_inc,
    link_args: '-Wl,--wrap=' + ',--wrap='.join(mutated_calls + ['store_space_is_full']),
    dependencies: [cluster_dep],
  )
  test('cluster_sim_test scenarios', cluster_sim_test, args: ['scenarios', '1'], suite: 'sim')
  test('cluster_sim_test', cluster_sim_test, args: ['1', '10'], suite: 'sim')

  space_calls = ['thread_start', 'thread_join', 'mailbox_wait', 'space_budget', 'log_submit']
  space_calls += ['store_space_admits', 'log_free_space_for_block', 'log_is_contended']
  space_calls += ['replica_end_snapshots', 'thread_cpu_wait_ns']
  space_sim_test = executable(
    'space_sim_test',
    'space_sim_test.c',
    'space_client.c',
    'space_levels.c',
    'space_mutants.c',
    'space_world.c',
    'mutant_clean_room.c',
    'mutant_log_lend.c',
    'mutant_replica_snapshot.c',
    'mutant_replica_room.c',
    'mutant_store_space.c',
    'thread_sim.c',
    objects: [link_object, seeds_object, sim_objects],
    include_directories: [sim_inc, test_inc],
    link_args: '-Wl,--wrap=' + ',--wrap='.join(space_calls),
    dependencies: [cluster_dep, cmocka],
  )
  test('space_sim_test', space_sim_test, suite: 'sim')
endif

# Run by tools/check.py. mutant_*.c are files of the server with calls replaced; they stand before its
# libraries.
executable(
  'mutation_sim_test',
  'mutation_sim_test.c',
  mutant_blob_table,
  'mutant_checkpoint.c',
  'mutant_consumer_apply.c',
  'mutant_consumer_state.c',
  'mutant_journal_store.c',
  'mutant_log_commit.c',
  'mutant_log_reader.c',
  'mutant_log_scan.c',
  'mutant_log_segment.c',
  'mutant_pull.c',
  'mutant_stream_apply.c',
  'mutant_stream_batch_apply.c',
  'mutant_stream_expiry.c',
  'mutant_stream_limits.c',
  'mutant_stream_messages.c',
  'mutant_stream_base.c',
  'mutant_stream_save.c',
  'mutant_stream_state.c',
  'mutant_stream_store.c',
  objects: [sims['delivery'], sims['timed'], sims['whole'], sim_objects],
  include_directories: sim_inc,
  dependencies: [jetstream_dep, cmocka],
)
