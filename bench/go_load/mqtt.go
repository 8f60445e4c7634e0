package main

import (
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
)

var qos = flag.Int("qos", 0, "of MQTT messages")

// These are the first bytes of the packets of MQTT 3.1.1.
const (
	connectPacket, connack          = 0x10, 0x20
	publishPacket, retainFlag       = 0x30, 0x01
	puback, pubrec, pubrel, pubcomp = 0x40, 0x50, 0x62, 0x70
	subscribePacket, suback         = 0x82, 0x90
	unsubscribePacket, unsuback     = 0xa2, 0xb0
	kindMask                        = 0xf0
)

// Retained messages outlast a run, so each run has topics of its own.
var topicPrefix = fmt.Sprint("plant", os.Getpid(), "/")

func twoBytes(number int) []byte { return binary.BigEndian.AppendUint16(nil, uint16(number)) }

func withLength(text string) []byte { return append(twoBytes(len(text)), text...) }

func (c *connection) sendPacket(first byte, parts ...[]byte) {
	body := slices.Concat(parts...)
	c.out = append(binary.AppendUvarint(append(c.out, first), uint64(len(body))), body...)
}

// packet returns the first byte and the body of the next packet, which must be of that kind.
func (c *connection) packet(kind byte) (byte, []byte) {
	first := must(c.in.ReadByte())
	expect("the kind of a packet", first&kindMask, kind&kindMask)
	body := make([]byte, must(binary.ReadUvarint(c.in)))
	must(io.ReadFull(c.in, body))
	return first, body
}

func (c *connection) body(kind byte) []byte {
	_, body := c.packet(kind)
	return body
}

func device(name string) *connection {
	const level, cleanSession = 4, 2
	c := dial()
	c.sendPacket(connectPacket, withLength("MQTT"), []byte{level, cleanSession, 0, 0},
		withLength(fmt.Sprint(name, "_", os.Getpid())))
	expect("CONNACK", c.body(connack)[1], 0)
	return c
}

func (c *connection) subscribe(filter string) {
	c.sendPacket(subscribePacket, twoBytes(1), withLength(topicPrefix+filter), []byte{byte(*qos)})
	expect("the granted QoS", int(c.body(suback)[2]), *qos)
}

// publishAll sends messages, and completes their acknowledgements. Their values count from 0.
func (c *connection) publishAll(count int, flags byte, key int, topic func(number int) int) {
	for number := range count {
		var id []byte
		if *qos > 0 {
			id = twoBytes(number + 1)
		}
		name := withLength(fmt.Sprint(topicPrefix, topic(number)))
		c.sendPacket(publishPacket|byte(*qos<<1)|flags, name, id, value(key, number))
	}
	c.flush()
	if *qos == 2 {
		for range count {
			c.sendPacket(pubrel, c.body(pubrec))
		}
	}
	for range count * min(*qos, 1) {
		c.body([]byte{1: puback, 2: pubcomp}[*qos])
	}
}

// receiveAll acknowledges so many messages, and returns the counters of their values.
func (c *connection) receiveAll(count, key int) (counters []int) {
	for open := count; open > 0; {
		if must(c.in.Peek(1))[0] == pubrel {
			c.sendPacket(pubcomp, c.body(pubrel))
			open--
			continue
		}
		first, body := c.packet(publishPacket)
		expect("the QoS of a message", int(first>>1&3), *qos)
		body = body[2+binary.BigEndian.Uint16(body):]
		if *qos > 0 {
			c.sendPacket([]byte{1: puback, 2: pubrec}[*qos], body[:2])
			body = body[2:]
		}
		counters = append(counters, counterOf(key, body))
		if *qos < 2 {
			open--
		}
	}
	c.flush()
	return counters
}

func expectCounting(counters []int) {
	for number, counter := range counters {
		expect("the next message", counter, number)
	}
}

// mqttMessages gives each publisher a topic and a subscriber of its own.
func mqttMessages() figures {
	var senders, receivers []*connection
	for pair := range *conns {
		senders = append(senders, device(fmt.Sprint("sender", pair)))
		receivers = append(receivers, device(fmt.Sprint("receiver", pair)))
		receivers[pair].subscribe(fmt.Sprint(pair))
	}
	result, _ := inParallel(*conns, *window, func(pair, key int) {
		senders[pair].publishAll(*window, 0, key, func(int) int { return pair })
		expectCounting(receivers[pair].receiveAll(*window, key))
	})
	return result
}

func mqttRetain() figures {
	var senders []*connection
	for number := range *conns {
		senders = append(senders, device(fmt.Sprint("sender", number)))
	}
	lastKeys := make([]int, *conns)
	result, _ := inParallel(*conns, 1, func(client, key int) {
		senders[client].publishAll(1, retainFlag, key, func(int) int { return key })
		lastKeys[client] = key
	})
	*qos = 0
	for client, key := range lastKeys {
		senders[client].subscribe(fmt.Sprint(key))
		senders[client].receiveAll(1, key)
	}
	return result
}

// mqttRetained counts each message that a new subscription gets as an operation.
func mqttRetained() figures {
	c := device("reader")
	*qos = 1
	c.publishAll(*keys, retainFlag, 0, func(number int) int { return number })
	*qos = 0
	result, _ := inParallel(1, *keys, func(_, _ int) {
		c.subscribe("+")
		expectCounting(slices.Sorted(slices.Values(c.receiveAll(*keys, 0))))
		c.sendPacket(unsubscribePacket, twoBytes(1), withLength(topicPrefix+"+"))
		c.body(unsuback)
	})
	return result
}
