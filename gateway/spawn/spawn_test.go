package spawn

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	pb "yr/gateway/spawn/spawnpb"
	"yr/pkg/durable/engine"
	"yr/pkg/yr"
	"yr/workloads/actors"
	"yr/workloads/ownership"
)

const invokePath = systemPath + "/s/actors/x/invoke"

// recorded is what Spawn's Python SDK has sent for test/spawn/testdata/spawn_app.py.
func recorded(t testing.TB) map[string][]byte {
	text, err := os.ReadFile("testdata/python-0.1.1.json")
	require.NoError(t, err)
	var inHex map[string]string
	require.NoError(t, json.Unmarshal(text, &inHex))
	all := map[string][]byte{}
	for name, h := range inHex {
		all[name], _ = hex.DecodeString(h)
	}
	return all
}

type proxy struct {
	*testing.T
	url      string
	handler  *Handler
	outsider atomic.Bool
}

func newProxy(t *testing.T, act func(http.ResponseWriter, *pb.Turn)) *proxy {
	t.Parallel()
	host := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var turn pb.Turn
		body, _ := io.ReadAll(r.Body)
		assert.NoError(t, proto.Unmarshal(body, &turn))
		assert.Positive(t, r.ContentLength)
		act(w, &turn)
	}))
	listen := func() net.Listener {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		return l
	}
	records, l := engine.NewMemory(), listen()
	require.NoError(t, records.Open(t.Context()))
	member := ownership.New(ownership.Options{Node: "a", Records: records, LeaseTTL: time.Hour})
	a := actors.New(actors.Options{
		Member: member, Revisions: 10, HistoryAge: time.Hour, Timeout: time.Minute, Connect: Connect, Peers: listen(), Published: func(string, actors.Value) {},
	})
	require.NoError(t, a.Open(t.Context()))
	p := &proxy{T: t, url: "http://" + l.Addr().String()}
	p.handler = New(t.Context(), Options{
		Actors: a, Bound: func(l net.Listener) net.Listener { return l },
		Admit: func(net.Conn) bool { return !p.outsider.Load() }, Idle: func(net.Conn, bool) {},
	})
	var serving sync.WaitGroup
	serving.Go(func() { p.handler.Serve(t.Context(), Port{l, host.Listener.Addr().(*net.TCPAddr).Port}) })
	t.Cleanup(func() {
		_ = a.Close(context.WithoutCancel(t.Context()))
		serving.Wait()
		host.Close()
		_ = records.Close(context.WithoutCancel(t.Context()))
	})
	return p
}

func (p *proxy) post(status int, path string, body []byte, header ...string) *pb.Result {
	p.Helper()
	r, _ := http.NewRequestWithContext(p.Context(), http.MethodPost, p.url+path, bytes.NewReader(body))
	if r.Header.Set("Content-Type", contentType); header != nil {
		r.Header.Set(header[0], header[1])
	}
	r.Close = true
	answer, err := http.DefaultClient.Do(r)
	require.NoError(p, err)
	body, _ = io.ReadAll(answer.Body)
	var result pb.Result
	require.NoError(p, proto.Unmarshal(body, &result))
	require.Equal(p, status, answer.StatusCode, result.Status)
	require.NotZero(p, result.Status.GetCode())
	return &result
}

func encode(m proto.Message) []byte {
	body, _ := proto.Marshal(m)
	return body
}

func TestWhatThePythonSDKSends(t *testing.T) {
	sent := recorded(t)
	var turns sync.Map
	p := newProxy(t, func(w http.ResponseWriter, turn *pb.Turn) {
		turns.Store(turn.Actor.Name+" "+turn.Action, turn)
		w.Header().Set("Connection", "close")
		_, _ = w.Write(sent["answer "+turn.Action])
	})
	next := func(name string) (turn *pb.Turn) {
		require.Eventually(t, func() bool {
			v, _ := turns.LoadAndDelete(name)
			turn, _ = v.(*pb.Turn)
			return turn != nil
		}, time.Minute, time.Millisecond, name)
		return turn
	}
	require.Equal(t, "Accepted", p.post(200, systemPath, sent["register"]).Status.Text)
	require.Equal(t, pb.Status_ACTOR_NOT_FOUND, p.post(404, invokePath, sent["call async"]).Status.Code)
	p.post(200, systemPath+"/s/actors/spawn", sent["spawn"])
	told := p.post(200, invokePath, sent["call async"])
	require.True(t, told.Value == nil && told.Nothing == nil)
	first := next("mike add")
	require.Equal(t, "person", first.Actor.Parent)
	require.Nil(t, first.Context.State)

	for how, payload := range map[string]string{"forward": "\n\x04word", "pipe": "\n\x04WORD"} {
		require.Equal(t, "\n\x04word", string(p.post(200, invokePath, sent["call "+how]).Value.Data))
		turn := next("mike add")
		require.Equal(t, []string{payload, "joe"}, []string{string(turn.Value.Data), turn.Caller.Name})
	}
	p.post(200, systemPath+"/spawn-system/actors/spawn", encode(&pb.Spawn{Actors: []*pb.Id{{Name: "ann", Parent: "person"}}}))
	require.NotNil(t, p.post(200, invokePath, sent["call effect"]).Nothing)
	next("ann add")
	require.NotNil(t, next("joe tick").Nothing)
	require.Equal(t, map[string]string{"team": "red"}, next("joe add").Context.Tags, "its broadcast arrives, and tags stay")
}

func TestBadHostsAndBadRequests(t *testing.T) {
	bad := map[string]func(http.ResponseWriter){
		"status 500":       func(w http.ResponseWriter) { http.Error(w, "<html>", 500) },
		"status 400":       func(w http.ResponseWriter) { w.WriteHeader(400) },
		"failed.":          func(w http.ResponseWriter) { _, _ = w.Write(encode(&pb.Outcome{Checkpoint: true})) },
		"no whole answer":  func(http.ResponseWriter) { panic(http.ErrAbortHandler) },
		"no ActorInvocati": func(w http.ResponseWriter) { _, _ = w.Write([]byte("<garbage>")) },
		"with more than":   func(w http.ResponseWriter) { _, _ = w.Write(make([]byte, maxOutcome+1)) },
	}
	var runs atomic.Int64
	p := newProxy(t, func(w http.ResponseWriter, turn *pb.Turn) {
		if misbehave := bad[turn.Context.Metadata["how"]]; misbehave != nil {
			runs.Add(1)
			misbehave(w)
			return
		}
		_, _ = w.Write(encode(&pb.Outcome{Context: &pb.Context{State: &pb.Packed{Type: "old", Data: []byte("kept")}}}))
	})
	x := &pb.Definition{Actions: []*pb.Text{{Text: "do"}}, Settings: &pb.Settings{Stateful: true}}
	registration := &pb.Registration{System: &pb.Registration_System{Name: "s", Definitions: &pb.Registration_Definitions{ByName: map[string]*pb.Definition{"x": x}}}}
	do := encode(&pb.Call{Action: "do"})
	p.post(200, systemPath, encode(registration))
	for how := range bad {
		p.post(200, invokePath, do) // its connection is used again
		require.Contains(t, p.post(500, invokePath, encode(&pb.Call{Action: "do", Metadata: map[string]string{"how": how}})).Status.Text, how)
	}
	require.EqualValues(t, len(bad), runs.Load(), "nothing runs twice")
	x.Initial = &pb.Definition_Initial{State: &pb.Packed{Type: "new"}}
	p.post(200, systemPath, encode(registration))
	require.Contains(t, p.post(500, invokePath, do).Status.Text, "The state is kept")
	require.Equal(t, "kept", string(p.post(200, invokePath, encode(&pb.Call{Action: "getState"})).Value.Data))

	p.post(500, invokePath, encode(&pb.Call{Action: "none"}))
	p.post(400, invokePath, []byte("garbage"))
	p.post(400, systemPath+"/s/actors/spawn?revision=x", nil)
	p.post(413, invokePath, make([]byte, 2*maxBody))
	p.post(415, invokePath, do, "Content-Type", "text/plain")
	p.post(403, invokePath, do, "Origin", "http://page.example")
	p.outsider.Store(true)
	p.post(403, invokePath, do)
}

func TestAProjectionIsFedAndWarned(t *testing.T) {
	state, fed := &pb.Packed{Type: "cart", Data: []byte("tea")}, make(chan *pb.Turn, 1)
	p := newProxy(t, func(w http.ResponseWriter, turn *pb.Turn) {
		if turn.Actor.Name == "sales" {
			fed <- turn
		}
		_, _ = w.Write(encode(&pb.Outcome{Context: &pb.Context{State: state}}))
	})
	subject := &pb.Projection_Subject{Actor: "cart", SourceAction: "buy", Action: []byte("count"), Start: &pb.Projection_Time{Seconds: 1}}
	definitions := map[string]*pb.Definition{
		"cart": {
			Actions:  []*pb.Text{{Text: "buy"}},
			Settings: &pb.Settings{Kind: pb.Settings_UNNAMED, Projection: &pb.Projection{Sourceable: true}},
		},
		"sales": {
			Actions:  []*pb.Text{{Text: "count"}},
			Settings: &pb.Settings{Kind: pb.Settings_PROJECTION, Projection: &pb.Projection{Subjects: []*pb.Projection_Subject{subject}}},
		},
	}
	system := &pb.Registration_System{Name: "s", Definitions: &pb.Registration_Definitions{ByName: definitions}}
	status := p.post(200, systemPath, encode(&pb.Registration{System: system})).Status
	require.Equal(t, pb.Status_OK, status.Code)
	require.Regexp(t, `^Accepted\nwarning: actor sales: .*no views.*\n.*replays nothing.*\n.*start_time.*$`, status.Text)

	metadata := map[string]string{"user": "ada"}
	p.post(200, invokePath, encode(&pb.Call{Action: "buy", Parent: "cart", Metadata: metadata}))
	turn := <-fed
	require.True(t, proto.Equal(state, turn.Value))
	require.Equal(t, []any{"count", "x", metadata}, []any{turn.Action, turn.Caller.Name, turn.Context.Metadata})

	_, unsupported := sourcesOf(&pb.Settings{Kind: pb.Settings_PROJECTION})
	require.Contains(t, unsupported[len(unsupported)-1], "no subjects")
	sources, unsupported := sourcesOf(&pb.Settings{Projection: definitions["sales"].Settings.Projection})
	require.Empty(t, sources)
	require.Contains(t, unsupported[0], "kind is not PROJECTION")
}

func TestAnImportUnpacksJSONAndNamesRefusals(t *testing.T) {
	p := newProxy(t, nil)
	packed, _ := pack(actors.Value{Type: actors.JSON, Data: []byte(`{"a":1}`)})
	body, _ := json.Marshal(yr.ActorImport{States: []yr.ImportedState{
		{Actor: yr.Actor{System: "s", Name: "x"}, Type: packed.Type, Data: packed.Data}, {Actor: yr.Actor{System: "s"}},
	}})
	w := httptest.NewRecorder()
	p.handler.Import(w, httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(body)))
	require.Regexp(t, `"imported".*"refused".*actor name`, w.Body.String())
	for snapshot, err := range p.handler.Actors.History(yr.Actor{System: "s", Name: "x"}, 0) {
		require.NoError(t, err)
		require.Equal(t, actors.JSON, snapshot.Type)
	}
}

func TestDefaultPortsOfSDKs(t *testing.T) {
	for want, sdk := range map[int]*pb.Registration_Sdk{
		8090: {Service: "nodejs_sdk"}, 8091: {Service: "jvm-spring-boot-sdk"}, 8093: {Service: "shop", Library: "spawn-rs"},
	} {
		require.Equal(t, want, defaultPort(sdkOf(&pb.Registration{Sdk: sdk})))
	}
}

func TestAProgramInRustIsAlsoCalledAtItsFormerPort(t *testing.T) {
	h := Connect(actors.Program{Dialect: rustSDK, Port: 8093}).(*host)
	require.Equal(t, "127.0.0.1:8090", h.formerAddress)
	require.Empty(t, Connect(actors.Program{Dialect: rustSDK, Port: 7000}).(*host).formerAddress)

	former, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer former.Close()
	h.address, h.formerAddress = "127.0.0.1:1", former.Addr().String()
	c, err := h.acquire(t.Context())
	require.NoError(t, err)
	require.Equal(t, former.Addr(), c.RemoteAddr())
	h.release(c, false)
}

func TestQuirksOfSDKs(t *testing.T) {
	channels := [][]byte{nil, []byte("old"), encode(&pb.Channel{Topic: "t", Action: "a"}), encode(&pb.Channel{Topic: "t"})}
	defined := typeOf("s", "x", &pb.Definition{Extras: &pb.Definition_Extras{Channels: channels}, Actions: []*pb.Text{{Text: "Setup"}, {Text: "init"}}})
	require.Equal(t, map[string][]string{"s:old": {"receive"}, "s:t": {"a", "receive"}}, defined.Topics)
	require.Equal(t, "Setup", defined.Init)

	m := messageOf(&pb.Call{System: &pb.Text{Text: "s"}, Actor: &pb.Target{Id: &pb.Id{Name: "x", Parent: "p"}}, Parent: "x", DueMs: 86_400_000}, yr.Actor{})
	require.Equal(t, "s/x p", m.To.String()+" "+m.Spawn)
	require.WithinDuration(t, time.Now().Add(24*time.Hour), m.Due, time.Hour)

	tagged := &actors.Turn{State: actors.State{Tags: map[string]string{"a": "b"}}}
	require.Empty(t, outcomeOf(&pb.Outcome{}, tagged, "nodejs_sdk").State.Tags)
	require.NotEmpty(t, outcomeOf(&pb.Outcome{}, tagged, "jvm-std-sdk").State.Tags)
	text := actors.Value{Type: actors.JSON, Data: []byte(`{"a": 1}`)}
	require.Equal(t, text, unpack(pack(text)))
}

func FuzzTranslate(f *testing.F) {
	for _, sent := range recorded(f) {
		f.Add(sent)
	}
	f.Fuzz(func(_ *testing.T, sent []byte) {
		if r := new(pb.Registration); decoding.Unmarshal(sent, r) == nil {
			for name, d := range r.System.GetDefinitions().GetByName() {
				typeOf("s", name, d)
			}
		}
		if c := new(pb.Call); decoding.Unmarshal(sent, c) == nil {
			turnOf(&actors.Turn{Message: messageOf(c, yr.Actor{}), Type: &actors.Type{}})
		}
		if o := new(pb.Outcome); decoding.Unmarshal(sent, o) == nil {
			outcomeOf(o, &actors.Turn{}, "")
		}
	})
}
