# Object buckets for front ends: typed operations, and the internal calls that serve them.
subdir('read')
subdir('write')
subdir('upload')
subdir('bucket')
