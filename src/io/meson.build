# Sockets, disks, clocks and threads.
# worker/: the threads on which the workers take their turns.
io_sources = files(
  'bulk_rate.c',
  'child.c',
  'disk_share.c',
  'fiber.c',
  'file_limit.c',
  'addresses.c', 'block_cache.c', 'try_lock.c', 'chore.c', 'clock.c', 'conn.c', 'conn_coded.c', 'conn_input.c', 'conn_output.c', 'conn_progress.c', 'conn_share.c', 'crowd.c', 'deferred.c', 'group_limits.c', 'dial.c', 'disk_posix.c', 'file_owner.c', 'folder_claim.c', 'io_memory.c', 'io_pool.c', 'linger.c', 'listener.c', 'log_file.c',
  'mailbox.c', 'memory_share.c', 'memory_use.c', 'offload.c', 'outbox.c', 'path_check.c', 'process.c', 'round.c', 'send_ring.c', 'service_manager.c', 'signals.c', 'symlink.c', 'syslog_link.c', 'thread.c', 'thread_local.c', 'timer.c', 'worker.c',
  'worker/poller.c',
  'worker/shared_thread.c',
  'worker/thread_load.c',
  'worker/worker_threads.c',
)
io_lib = static_library('io', io_sources, include_directories: inc, dependencies: [base_dep, threads])
io_dep = declare_dependency(link_with: io_lib, include_directories: inc, dependencies: [base_dep, threads])

io_tests = [
  'block_cache_test', 'broadcast_test', 'chain_test', 'conn_coded_test', 'conn_test', 'conn_wide_test', 'dial_test', 'disk_share_test', 'disk_test', 'io_pool_test', 'listener_test', 'mailbox_test', 'offload_test', 'process_test', 'send_ring_test', 'timer_test',
]
foreach name : io_tests
  test(name, executable(name, name + '.c', dependencies: [io_dep, cmocka]), suite: ['unit', 'threads'])
endforeach
test('worker_test', executable('worker_test', 'worker_test.c', link_args: '-Wl,--wrap=eventfd_write',
  dependencies: [io_dep, cmocka]), suite: ['unit', 'threads'])
test('conn_share_test', executable('conn_share_test', 'conn_share_test.c', link_args: '-Wl,--wrap=clock_mono_ns',
  dependencies: [io_dep, cmocka]), suite: 'unit')
test('bulk_rate_test', executable('bulk_rate_test', 'bulk_rate_test.c', dependencies: [io_dep, cmocka]), suite: 'unit')
test('shared_thread_test', executable('shared_thread_test', 'worker/shared_thread_test.c', link_args: '-Wl,--wrap=thread_cpu_ns',
  dependencies: [io_dep, cmocka]), suite: ['unit', 'threads'])
