package tests

// Go's own types on a real node. pkg/portable generates many more, and test/languages those that all languages have.

import (
	"context"
	"encoding/json"
	"errors"
	"math/big"
	"net/url"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"yr/pkg/edition"
	"yr/sdk/go/yr"
	"yr/test/harness"
)

type Token string

func (Token) MarshalText() ([]byte, error) { return []byte("***"), nil }

type Money struct{ cents int }

// Corrected arrives equal in every edition.
type Corrected struct {
	Hash  string `json:"-"`
	Token Token
	Raw   json.RawMessage
	Pause time.Duration
	Link  url.URL
	Large big.Int
	Price Money
}

type Everyday struct {
	Corrected
	Tags    []string
	Labels  map[string]int
	Day     time.Time
	Extra   any
	Message *structpb.Value
	Failure error
}

func registerValues() {
	yr.RegisterType[Entry]()
	yr.RegisterCodec(
		func(m Money) (string, error) { return strconv.Itoa(m.cents), nil },
		func(text string) (m Money, err error) { m.cents, err = strconv.Atoi(text); return m, err })
	yr.Register(Same, NewVault)
}

func Same(_ context.Context, e Everyday) (Everyday, error) { return e, nil }

type Vault struct{ Kept Everyday }

func NewVault(context.Context) (*Vault, error) { return &Vault{}, nil }

// Keep returns what it has saved before its crash.
func (v *Vault) Keep(ctx context.Context, e Everyday, j Journal) (Everyday, error) {
	if j.count("saved") > 0 {
		return v.Kept, nil
	}
	v.Kept = e
	if err := yr.SaveState(ctx); err != nil {
		return e, err
	}
	j.note("saved")
	os.Exit(3)
	return e, nil
}

func (v *Vault) Hide(ctx context.Context) (struct{}, error) {
	v.Kept.Extra = renamedEntry{}
	return struct{}{}, yr.SaveState(ctx)
}

var everyday = Everyday{
	Corrected: Corrected{
		Hash: "x1y2", Token: "t0k3n", Pause: 90 * time.Second, Large: *new(big.Int).Lsh(big.NewInt(1), 80), Price: Money{499},
		Link: url.URL{Scheme: "https", User: url.UserPassword("ada", "pw"), Host: "example.com"},
	},
	Day: time.Date(2026, 3, 1, 0, 0, 0, 0, time.FixedZone("JST", 9*3600)), Extra: Entry{1, 2},
	Message: structpb.NewStringValue("hello"), Failure: &os.PathError{Op: "open", Path: "a", Err: errors.New("gone")},
}

// arrivals sends everyday on each path, and checks the parts that every edition corrects.
func arrivals(ctx context.Context, t *testing.T, client *yr.Client) []Everyday {
	object, err := yr.Put(ctx, client, everyday)
	require.NoError(t, err)
	vault, err := yr.Create0(ctx, client, NewVault, yr.InvokeOptions{RecoverRetryTimes: 1})
	require.NoError(t, err)
	same := yr.Func1(client, Same)
	all := []Everyday{
		get(t, object), get(t, same.Call(ctx, everyday)), get(t, same.CallWith(ctx, object)),
		get(t, yr.Method2(vault, (*Vault).Keep).Call(ctx, everyday, newJournal(t))),
	}
	for _, arrived := range all {
		require.Equal(t, everyday.Corrected, arrived.Corrected)
		require.True(t, proto.Equal(everyday.Message, arrived.Message))
		require.EqualError(t, arrived.Failure, "open a: gone")
		raised, _ := errors.AsType[*yr.Exception](arrived.Failure)
		require.Equal(t, "*fs.PathError", raised.Class)
	}
	private := struct{ Currency, cents string }{"EUR", "499"}
	require.Error(t, yr.Func1(client, TypeOf).Call(ctx, private).Wait(ctx))
	return all
}

func TestValuesArriveEqual(t *testing.T) {
	ctx, client := open(t, yr.Options{Socket: start(t).Session.Socket, Edition: "0.6"})
	for _, arrived := range arrivals(ctx, t, client) {
		arrived.Message, arrived.Failure = everyday.Message, everyday.Failure
		require.Equal(t, everyday, arrived)
	}
	typeOf := yr.Func1(client, TypeOf)
	for want, value := range map[string]any{"tests.Entry": Entry{}, "int": 1, "map[string][]*tests.Entry": map[string][]*Entry{}} {
		require.Equal(t, want, get(t, typeOf.Call(ctx, value)))
	}
	require.ErrorContains(t, typeOf.Call(ctx, renamedEntry{}).Wait(ctx), "yr.RegisterType")

	vault, err := yr.Create0(ctx, client, NewVault)
	require.NoError(t, err)
	require.ErrorContains(t, yr.Method0(vault, (*Vault).Hide).Call(ctx).Wait(ctx), "Extra", "a state that would not load")

	object, err := client.Put(ctx, everyday)
	require.NoError(t, err)
	for _, argument := range []any{everyday, object} {
		inPython, err := yr.Get[string](ctx, client.Function("builtins", "repr").Call(ctx, argument))
		require.NoError(t, err)
		require.NotContains(t, inPython, "x1y2")
		for _, part := range []string{`'Token': '***'`, `'Price': '499'`, `'Tags': []`, `'message': 'open a: gone'`} {
			require.Contains(t, inPython, part)
		}
	}
}

func TestAnOldEditionKeepsItsConversions(t *testing.T) {
	c := start(t)
	ctx, client := open(t, yr.Options{Socket: c.Session.Socket, Edition: "0.5"})
	for _, arrived := range arrivals(ctx, t, client) {
		require.Equal(t, []string{}, arrived.Tags)
		require.Equal(t, map[string]int{}, arrived.Labels)
		require.Equal(t, everyday.Day.UTC(), arrived.Day)
		require.Equal(t, map[string]any{"ID": int64(1), "Cents": int64(2)}, arrived.Extra)
	}
	harness.Eventually(t, "doctor names the rule", func() (bool, string) {
		said := c.Yr("doctor").Out
		return strings.Contains(said, string(edition.GoValues)), said
	})
}
