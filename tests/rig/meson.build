# The world of JetStream's unit tests (world.h).
world_wraps = []
foreach name : [
  'bus_publish',
  'consumer_set_count',
  'consumer_set_needs',
  'consumer_set_on_removed',
  'consumer_set_on_stored',
  'consumer_set_wants',
  'journal_add_group',
  'journal_append',
  'journal_apply_again',
  'journal_confirm',
  'journal_delays_messages',
  'journal_health',
  'journal_inline_max',
  'journal_move_pause_ns',
  'journal_note',
  'journal_remove_group',
  'log_add_dead',
  'log_add_live',
  'log_drop_dead',
  'log_drop_live',
  'log_erase',
  'log_note_copy',
  'log_note_late_copy',
  'log_reader_fetch',
  'log_reader_look',
  'log_reader_peek',
  'log_reader_read',
  'log_revive',
  'restore_refused',
]
  world_wraps += '-Wl,--wrap=' + name
endforeach
world_lib = static_library(
  'world',
  'world.c',
  'world_client.c',
  'world_consumer.c',
  'world_index_file.c',
  'world_log.c',
  'world_stream.c',
  '../sim/disk_sim.c',
  '../sim/offload_sim.c',
  '../sim/poll_sim.c',
  include_directories: test_inc,
  dependencies: [jetstream_dep, cmocka],
)
comparisons = ['-Wl,--wrap=subject_matches,--wrap=subject_overlaps,--wrap=subject_is_subset',
  '-Wl,--wrap=subject_index_find']
own_wraps = {
  'consumer_crowd_test': ['-Wl,--wrap=consumer_start,--wrap=consumer_delta_free,--wrap=pending_find',
    '-Wl,--wrap=consumer_set_save_one,--wrap=memmove'],
  'consumer_turns_test': ['-Wl,--wrap=mem_free,--wrap=consumer_on_stream_config',
    '-Wl,--wrap=consumer_pass_purged,--wrap=delivery_send,--wrap=msg_scan_next_up',
    '-Wl,--wrap=bus_has_interest,--wrap=bus_is_congested'],
  'crowd_test': ['-Wl,--wrap=consumer_new_copy,--wrap=consumer_shown_replicas',
    '-Wl,--wrap=consumer_archive_write,--wrap=group_view_take,--wrap=journal_transfer'],
  'failed_checkpoints_test': ['-Wl,--wrap=stream_build_begin,--wrap=checkpoint_finish'],
  'jsz_test': ['-Wl,--wrap=consumer_info_write,--wrap=consumer_stats,--wrap=stream_state_write'],
  'large_stream_test': ['-Wl,--wrap=index_file_message,--wrap=mem_free'],
  'list_costs_test': [comparisons, '-Wl,--wrap=map_get,--wrap=map_put'],
  'long_answers_test': ['-Wl,--wrap=subject_index_entry,--wrap=msg_scan_next_up,--wrap=slice_compare'],
  'long_lists_test': ['-Wl,--wrap=mem_free,--wrap=map_put'],
  'object_list_test': ['-Wl,--wrap=object_info_parse_brief,--wrap=base64_read_url'],
  'search_turns_test': [comparisons, '-Wl,--wrap=msg_scan_next_up,--wrap=stream_last_per_subject',
    '-Wl,--wrap=subject_index_entry,--wrap=subject_index_find_node,--wrap=index_file_scan_next',
    '-Wl,--wrap=subject_chain_count'],
  'source_steps_test': ['-Wl,--wrap=source_origin_new,--wrap=source_origin_free,--wrap=source_ask'],
  'subscription_steps_test': ['-Wl,--wrap=sub_add,--wrap=sub_remove,--wrap=bus_has_worker_behind',
    '-Wl,--wrap=group_view_take,--wrap=journal_transfer'],
}
foreach source : world_tests
  name = fs.stem(source)
  test(
    name,
    executable(
      name,
      source,
      name == 'stream_blob_test' ? mutant_blob_table : [],
      include_directories: test_inc,
      link_whole: world_lib,
      link_args: world_wraps + own_wraps.get(name, []),
      dependencies: [name == 'jsz_test' ? monitor_dep : jetstream_dep, cmocka],
    ),
    suite: 'unit',
  )
endforeach
