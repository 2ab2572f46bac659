// Package spawner speaks Spawn's protocol as a caller, and builds a host, for tests and benchmarks.
package spawner

import (
	"bufio"
	"errors"
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/valyala/fasthttp"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	pb "yr/gateway/spawn/spawnpb"
	"yr/test/harness"
)

// System is that of the program in ./counter.
const System = "counters"

// Counter builds that program.
func Counter(t testing.TB) string { return harness.Build(t, "yr/test/harness/spawner/counter") }

// Pack makes a google.protobuf.UInt64Value.
func Pack(n uint64) *pb.Packed {
	return &pb.Packed{Type: "type.googleapis.com/google.protobuf.UInt64Value", Data: protowire.AppendVarint([]byte{8}, n)}
}

// Number reads one.
func Number(p *pb.Packed) (n uint64) {
	if data := p.GetData(); len(data) > 0 {
		n, _ = protowire.ConsumeVarint(data[1:])
	}
	return n
}

// Caller is one connection, for one goroutine. It costs little, since a benchmark shares its cores with what it measures.
type Caller struct {
	Address string

	conn     net.Conn
	reader   *bufio.Reader
	request  []byte
	response fasthttp.Response
}

// Close hangs up; the next request connects again.
func (c *Caller) Close() {
	if c.conn != nil {
		_ = c.conn.Close()
	}
	c.conn = nil
}

// Post sends a message and reads the answer.
func (c *Caller) Post(path string, m, into proto.Message) (err error) {
	if c.conn == nil {
		if c.conn, err = net.Dial("tcp", c.Address); err != nil {
			return err
		}
		c.reader = bufio.NewReader(c.conn)
		_ = c.conn.SetDeadline(time.Now().Add(10 * time.Minute))
	}
	c.request = append(append(c.request[:0], "POST "...), path...)
	c.request = append(c.request, " HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/octet-stream\r\nContent-Length: "...)
	c.request = append(strconv.AppendInt(c.request, int64(proto.Size(m)), 10), "\r\n\r\n"...)
	if c.request, err = (proto.MarshalOptions{UseCachedSize: true}).MarshalAppend(c.request, m); err != nil {
		return err
	}
	if _, err = c.conn.Write(c.request); err == nil {
		err = c.response.Read(c.reader)
	}
	if err != nil || c.response.ConnectionClose() {
		c.Close()
	}
	if err != nil {
		return err
	}
	return proto.Unmarshal(c.response.Body(), into)
}

// Call calls an actor that is spawned from "counter".
func (c *Caller) Call(name, action string) (uint64, error) {
	var r pb.Result
	call := &pb.Call{Actor: &pb.Target{Id: &pb.Id{System: System, Name: name}}, Parent: "counter", Action: action}
	err := c.Post("/api/v1/system/"+System+"/actors/"+name+"/invoke", call, &r)
	if err == nil && r.Status.GetCode() != pb.Status_OK {
		err = errors.New(r.Status.GetText())
	}
	return Number(r.Value), err
}
