# The engine of replicated groups: Rust behind journal/raft/consensus.h.
cargo = find_program('cargo', version: '>=1.100', required: get_option('clusters'))
has_clusters = cargo.found()
if has_clusters
  rust_target = meson.is_cross_build() ? [host_machine.cpu_family() + '-unknown-linux-gnu'] : []
  consensus_lib = custom_target(
    'consensus',
    input: ['Cargo.toml', 'Cargo.lock', 'src/abi.rs', 'src/engine.rs', 'src/engine/pace.rs', 'src/engine/pump.rs', 'src/engine/reads.rs', 'src/engine/runs.rs', 'src/engine/view.rs', 'src/host.rs', 'src/lib.rs', 'src/message.rs'],
    output: 'libconsensus.a',
    command: [files('build.sh'), cargo, '@OUTPUT@', find_program('strip'), rust_target],
  )
  consensus_status_lib = static_library('consensus_status', '../journal/raft/consensus_status.c', include_directories: inc)
  consensus_dep = declare_dependency(link_with: [consensus_lib, consensus_status_lib])
else
  consensus_dep = declare_dependency(
    link_with: static_library('consensus_none', '../journal/raft/consensus_none.c', include_directories: inc),
  )
endif
summary('clusters', has_clusters ? 'yes' : 'no: they need cargo 1.100 or newer (tools/install cluster)')
