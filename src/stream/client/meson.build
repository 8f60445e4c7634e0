# JetStream for front ends: calls the API and publishes over the bus, as a client would.
# May include index, config and call.
jetstream_sources += files('requests.c')
