package main

import (
	"bufio"
	"io"
	"log"
	"net"
	"strconv"
)

// A connection sends what it has collected when it has to wait for a reply, as ../load does.
// The MQTT workloads use it too.
type connection struct {
	net.Conn
	in  *bufio.Reader
	out []byte
}

func dial() *connection {
	c := &connection{Conn: must(net.Dial("tcp", *addresses))}
	c.in = bufio.NewReaderSize(c, 256<<10)
	return c
}

func dialAll(count int) (clients []*connection) {
	for range count {
		clients = append(clients, dial())
	}
	return clients
}

func (c *connection) flush() {
	if len(c.out) > 0 {
		must(c.Write(c.out))
		c.out = c.out[:0]
	}
}

func (c *connection) Read(buffer []byte) (int, error) {
	c.flush()
	return c.Conn.Read(buffer)
}

func (c *connection) head(kind byte, count int) {
	c.out = append(strconv.AppendInt(append(c.out, kind), int64(count), 10), "\r\n"...)
}

// send takes strings and byte slices.
func (c *connection) send(words ...any) {
	c.head('*', len(words))
	for _, word := range words {
		data, isBytes := word.([]byte)
		if !isBytes {
			data = []byte(word.(string))
		}
		c.head('$', len(data))
		c.out = append(append(c.out, data...), "\r\n"...)
	}
}

// reply returns a status as a string, an int, a byte slice, a slice of these, or nil.
func (c *connection) reply() any {
	line := must(c.in.ReadSlice('\n'))
	kind, text := line[0], string(line[1:len(line)-2])
	switch {
	case kind == '-':
		log.Fatal(text)
	case kind == '+':
		return text
	case text == "-1":
		return nil
	}
	count := must(strconv.Atoi(text))
	switch kind {
	case '$':
		data := make([]byte, count+2)
		must(io.ReadFull(c.in, data))
		return data[:count]
	case '*':
		items := make([]any, count)
		for i := range items {
			items[i] = c.reply()
		}
		return items
	}
	return count
}

func (c *connection) ask(words ...any) any {
	c.send(words...)
	return c.reply()
}
