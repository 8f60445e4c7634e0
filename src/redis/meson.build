# Key-value buckets as Redis databases: the calls of the port, and the rounds in which a bucket's
# leader runs them. commands/ has the commands.
jetstream_sources += files(
)
subdir('commands')
