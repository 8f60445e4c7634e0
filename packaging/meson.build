# What `meson install` puts beside the binary.
packaging_config = configuration_data(
  {
    'bindir': get_option('prefix') / get_option('bindir'),
    'sysconfdir': get_option('prefix') / get_option('sysconfdir'),
    'version': meson.project_version(),
  },
)
unit_dir = get_option('systemd_unit_dir')
configure_file(
  input: 'holdwater.service.in',
  output: 'holdwater.service',
  configuration: packaging_config,
  install_dir: unit_dir == '' ? get_option('prefix') / 'lib' / 'systemd' / 'system' : unit_dir,
)
man_page = custom_target(
  input: configure_file(input: 'holdwater.1.in', output: 'holdwater.1.frame', configuration: packaging_config),
  output: 'holdwater.1',
  command: [man_page_writer, '@INPUT@'],
  capture: true,
  install: true,
  install_dir: get_option('mandir') / 'man1',
)
meson.add_install_script('install-config', files('holdwater.conf'), get_option('prefix') / get_option('sysconfdir') / 'holdwater')

data = get_option('datadir')
install_data('completion/holdwater.bash', rename: 'holdwater', install_dir: data / 'bash-completion' / 'completions')
install_data('completion/_holdwater', install_dir: data / 'zsh' / 'site-functions')
install_data('completion/holdwater.fish', install_dir: data / 'fish' / 'vendor_completions.d')
install_data('helm/alerts.yml', install_dir: data / 'holdwater' / 'prometheus')
install_data('grafana/holdwater.json', install_dir: data / 'holdwater' / 'grafana')

if get_option('nats_server_name')
  install_symlink('nats-server', pointing_to: 'holdwater', install_dir: get_option('bindir'))
endif
