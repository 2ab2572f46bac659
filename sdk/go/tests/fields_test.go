package tests

import (
	"bytes"
	"context"
	"log"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/edition"
	"yr/sdk/go/yr"
	"yr/test/harness"
)

type Entry struct{ ID, Cents int }

// renamedEntry is an Entry as another build has it.
type renamedEntry struct{ ID, Amount int }

func Book(_ context.Context, e Entry) (Entry, error) { return e, nil }

// Ledger saves its state as another build would.
type Ledger struct{ Cents int }

func NewLedger(context.Context) (*Ledger, error) { return &Ledger{}, nil }

func (l *Ledger) PortableValue() any                            { return map[string]any{"Amount": l.Cents} }
func (l *Ledger) Add(_ context.Context, e Entry) (Entry, error) { return e, nil }

func (l *Ledger) SaveAndCrash(ctx context.Context, j Journal) (struct{}, error) {
	if j.count("saved") == 0 && yr.SaveState(ctx) == nil {
		j.note("saved")
		os.Exit(3)
	}
	return struct{}{}, nil
}

// lossyReads tries each way on which a value reaches a Go type. A key is what the error or the warning has to name.
func lossyReads(ctx context.Context, t *testing.T, client *yr.Client) map[string][]error {
	book, renamed := client.FunctionIn(yr.Go, "", "Book"), renamedEntry{1, 700}
	object, err := client.Put(ctx, renamed)
	require.NoError(t, err)
	none, err := client.Put(ctx, nil)
	require.NoError(t, err)
	_, ofObject := yr.Get[Entry](ctx, object)
	_, ofResult := yr.Get[renamedEntry](ctx, book.Call(ctx, Entry{}))
	_, ofPython := yr.Get[Entry](ctx, client.Function("json", "loads").Call(ctx, `{"Cents": null}`))
	_, ofNone := yr.Get[int](ctx, none)

	ledger, err := yr.Create0(ctx, client, NewLedger, yr.InvokeOptions{RecoverRetryTimes: 1})
	require.NoError(t, err)
	ofMethod := ledger.Call(ctx, "Add", renamed).Wait(ctx)
	_ = ledger.Call(ctx, "SaveAndCrash", newJournal(t)).Wait(ctx)
	return map[string][]error{
		`tests.Entry has no field "Amount"`: {
			ofObject, ofMethod, book.Call(ctx, renamed).Wait(ctx), book.Call(ctx, object).Wait(ctx),
		},
		`tests.renamedEntry has no field "Cents"`: {ofResult},
		`int in the field Cents of tests.Entry`:   {ofPython, book.Call(ctx, map[string]any{"cents": nil}).Wait(ctx)},
		`None does not fit into a Go int;`:        {ofNone, client.FunctionIn(yr.Go, "", "Add").Call(ctx, none, 1).Wait(ctx)},
		`tests.Ledger has no field "Amount"`:      {ledger.Call(ctx, "Add", Entry{}).Wait(ctx)},
	}
}

func TestAValueThatWouldLoseAFieldIsRefused(t *testing.T) {
	ctx, client := open(t, yr.Options{Socket: start(t).Session.Socket, Edition: "0.6"})
	for named, failures := range lossyReads(ctx, t, client) {
		for _, err := range failures {
			require.ErrorContains(t, err, named)
		}
	}
	fewer := client.FunctionIn(yr.Go, "", "Book").Call(ctx, map[string]int{"id": 1})
	require.Equal(t, Entry{ID: 1}, get(t, yr.Future[Entry]{Ref: fewer}))
}

func TestAnOldEditionDropsAFieldAndSaysSo(t *testing.T) {
	var warnings bytes.Buffer
	log.SetOutput(&warnings)
	defer log.SetOutput(os.Stderr)
	c := start(t)
	ctx, client := open(t, yr.Options{Socket: c.Session.Socket, Edition: "0.5"})
	for range 2 {
		for named, failures := range lossyReads(ctx, t, client) {
			for _, err := range failures {
				require.NoError(t, err, named)
			}
		}
	}
	require.Equal(t, 4, strings.Count(warnings.String(), edition.GoFields.Advice()), warnings.String())
	require.Contains(t, warnings.String(), `tests.Entry has no field "Amount"`)

	ledger, err := yr.Create0(ctx, client, NewLedger, yr.InvokeOptions{Name: "older"})
	require.NoError(t, err)
	_, newer := open(t, yr.Options{Socket: c.Session.Socket, Edition: "0.6"})
	found, err := newer.Instance(ctx, "older")
	require.NoError(t, err)
	require.NoError(t, found.Call(ctx, "Add", map[string]int{"Yen": 700}).Wait(ctx), "the receiver's edition decides")
	require.Contains(t, c.MustYr("logs", ledger.ID()), `tests.Entry has no field "Yen"`)
	harness.Eventually(t, "doctor names the rule", func() (bool, string) {
		said := c.Yr("doctor").Out
		return strings.Contains(said, string(edition.GoFields)), said
	})
}
