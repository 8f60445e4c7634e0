# One target per codec; `ninja fuzzers` builds them. Each is found by its name.
fuzz_names = []
foreach name : [
  'archive_fuzz',
  'asset_facts_fuzz',
  'base64_fuzz',
  'bucket_fuzz',
  'bus_frame_fuzz',
  'cert_names_fuzz',
  'conf_fuzz',
  'consumer_delta_fuzz',
  'creds_fuzz',
  'cron_fuzz',
  'encoded_words_fuzz',
  'filestore_fuzz',
  'filestore_index_fuzz',
  'frame_entry_fuzz',
  'gzip_fuzz',
  'headers_fuzz',
  'highway_fuzz',
  'json_fuzz',
  'jwt_fuzz',
  'leaf_parser_fuzz',
  'log_recovery_fuzz',
  'lz4_block_fuzz',
  'moved_entry_fuzz',
  'mqtt_fuzz',
  'nats_parser_fuzz',
  'nkey_fuzz',
  'object_info_fuzz',
  'object_wire_fuzz',
  'ocsp_fuzz',
  'proxy_header_fuzz',
  'record_fuzz',
  'redis_fuzz',
  'renaming_fuzz',
  's2_fuzz',
  's3_aws_chunked_fuzz',
  's3_conditions_fuzz',
  's3_cors_fuzz',
  's3_form_data_fuzz',
  's3_form_policy_fuzz',
  's3_request_fuzz',
  's3_signature_fuzz',
  's3_xml_fuzz',
  'sealed_box_fuzz',
  'sparkplug_fuzz',
  'subject_fuzz',
  'tag_rules_fuzz',
  'tar_fuzz',
  'time_zone_fuzz',
  'timefmt_fuzz',
  'trace_context_fuzz',
  'transform_fuzz',
  'txn_step_fuzz',
  'url_fuzz',
  'websocket_fuzz',
]
  if fs.exists(name + '.c')
    fuzz_names += name
  endif
endforeach
fuzzers = []
foreach name : fuzz_names
  fuzzers += executable(
    name,
    name + '.c',
    dependencies: [jetstream_dep, client_dep, s3_dep, redis_codec_dep],
    c_args: ['-fsanitize=fuzzer-no-link', '-Wno-missing-prototypes'],
    link_args: ['-fsanitize=fuzzer'],
    build_by_default: false,
  )
endforeach
alias_target('fuzzers', fuzzers)
