package httpclient

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func TestConnectionsAreReusedOnlyOnRequest(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Peer", r.RemoteAddr)
	}))
	defer server.Close()
	for idle, want := range map[int]int{0: 3, 1: 1} {
		client := New(Options{MaxIdlePerHost: idle})
		peers := map[string]bool{}
		for range 3 {
			response, err := client.Get(server.URL)
			if err != nil {
				t.Fatal(err)
			}
			_ = response.Body.Close()
			peers[response.Header.Get("Peer")] = true
		}
		if len(peers) != want {
			t.Errorf("MaxIdlePerHost %d: got %d connections, want %d", idle, len(peers), want)
		}
	}
}

func TestDialTimeoutIsADialError(t *testing.T) {
	client := New(Options{DialTimeout: time.Millisecond, Dial: func(ctx context.Context, _ string) (net.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}})
	_, err := client.Get("http://node.invalid")
	if _, ok := errors.AsType[*DialError](err); !ok || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want a DialError with the deadline as its cause", err)
	}
}
