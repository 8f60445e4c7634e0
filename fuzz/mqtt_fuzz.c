/* Any bytes as MQTT packets: a PUBLISH is written as it was read, a topic survives the way to its
 * subject and back. */
#include <assert.h>
#include <stddef.h>

#include "proto/mqtt.h"
#include "proto/mqtt_topic.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_topic(Slice topic, bool is_filter) {
    Buf subject = {0}, back = {0};
    if (mqtt_topic_to_subject(topic, is_filter, &subject) == OK) {
        mqtt_subject_to_topic(buf_slice(&subject), &back);
        assert(is_filter ? back.len == topic.len : slice_equal(buf_slice(&back), topic));
    }
    buf_done(&subject);
    buf_done(&back);
}

static void check_publish(const MqttPublish *publish) {
    Buf written = {0};
    MqttPacket again;
    MqttError error;
    size_t size;

    check_topic(publish->topic, false);
    mqtt_write_publish(&written, publish);
    Status status = mqtt_parse(buf_slice(&written), &again, &size, &error);
    assert(status == OK && size == written.len && again.publish.id == publish->id);
    assert(mqtt_publish_flags(&again.publish) == mqtt_publish_flags(publish));
    assert(slice_equal(again.publish.topic, publish->topic));
    assert(slice_equal(again.publish.payload, publish->payload));
    buf_done(&written);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    Slice rest = slice_from(data, size), filter;
    MqttPacket packet;
    MqttError error;
    size_t used;
    uint8_t qos;

    for (; mqtt_parse(rest, &packet, &used, &error) == OK; rest = slice_from_at(rest, used)) {
        assert(used >= 2 && used <= rest.len);
        if (packet.type == MQTT_PUBLISH)
            check_publish(&packet.publish);
        if (packet.type == MQTT_CONNECT)
            assert(used <= MQTT_CONNECT_BYTES_MAX);
        if (packet.type == MQTT_SUBSCRIBE || packet.type == MQTT_UNSUBSCRIBE)
            while (mqtt_cut_filter(&packet, &filter, &qos))
                check_topic(filter, true);
    }
    return 0;
}
