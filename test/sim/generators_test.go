package sim

// Generators that may run again: their items, their windows, and the notice of a freed item.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"yr/pkg/portable"
	"yr/pkg/wire"
	"yr/pkg/yr"
	sdk "yr/sdk/go/yr"
)

const itemCount, itemWindow = 6, 2

var retried = sdk.ItemOptions{Retry: true, MaxAhead: itemWindow}

// itemBytes is large for every third item.
func itemBytes(number, index int) []byte {
	data := objectBytes(6*(number*itemCount+index) + 1)
	if index%3 > 0 {
		return data[:100]
	}
	return data
}

// generate runs the only generator, as a function or a method. Its arguments are the number for itemBytes, and
// optionally the index of an item that never arrives.
func (w *worker) generate(d *delivery, args arguments) (result, error) {
	progress := make(chan uint64, 1024)
	w.mu.Lock()
	w.generators[d.ID] = progress
	w.mu.Unlock()
	var given, taken uint64
	for given < itemCount && taken < wire.TakesAgain {
		sleep(w.ctx, w.net.random.between(0, 5*time.Millisecond))
		data, err := portable.AppendSerialized(nil, itemBytes(argument[int](args, 0), int(given)), nil)
		check(err)
		item, err := w.write(data)
		if err != nil {
			return item, err
		}
		w.mu.Lock()
		if isLost := len(args) > 1 && argument[uint64](args, 1) == given; !isLost {
			w.sendResult(wire.AppendItem(nil, d.Corr, d.ID, given, &item.Value), item)
		}
		w.mu.Unlock()
		given++
		for len(progress) > 0 || d.window > 0 && given-min(given, taken) >= uint64(d.window) {
			select {
			case count := <-progress:
				taken = max(taken, count)
			case <-w.ctx.Done():
				return result{}, w.ctx.Err()
			}
		}
	}
	if taken == wire.TakesAgain {
		return result{}, yr.E("generator", yr.Communication, "the node has ended this run")
	}
	count, err := portable.AppendSerialized(nil, given, nil)
	return result{Value: wire.Value{Kind: wire.Inline, Data: count}}, err
}

func (w *worker) handleTaken(body []byte) {
	call, count, err := wire.DecodeTaken(body)
	check(err)
	if progress := w.generators[call]; progress != nil {
		progress <- count
	}
}

type generatorLoad struct{ *simulation }

func generateNear(ctx context.Context, c *sdk.Client, n *node, number int) *sdk.Items {
	options := near(n)
	options.RetryTimes = 5
	return c.Function("work", "items").With(options).ItemsWith(ctx, retried, number)
}

func (l generatorLoad) operate(ctx context.Context, number int) error {
	return l.anyNode().inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
		return l.expectItems(ctx, generateNear(ctx, c, l.anyNode(), number), number, 0)
	})
}

func (generatorLoad) verify() {} // a generator leaves nothing behind

// expectItems reads a generator from an index to its end.
func (l generatorLoad) expectItems(ctx context.Context, items *sdk.Items, number, index int) error {
	defer items.Close()
	for ; ; index++ {
		ref, err := items.Next(ctx)
		if errors.Is(err, io.EOF) {
			if index != itemCount {
				l.violationf("generator %d has ended after %d items", number, index)
			}
			return nil
		}
		if err == nil {
			err = l.expectItem(ctx, ref, number, index)
		}
		if err != nil {
			return err
		}
	}
}

// expectItem reads an item, and waits until it is freed.
func (l generatorLoad) expectItem(ctx context.Context, ref *sdk.Ref, number, index int) error {
	got, err := sdk.Get[[]byte](ctx, ref)
	if err != nil {
		ref.Release()
		return err
	}
	if want := itemBytes(number, index); !bytes.Equal(got, want) {
		l.violationf("item %d of generator %d, %s, has %s", index, number, ref.ObjectID(), describeDifference(got, want))
	}
	return ref.ReleaseAndWait(ctx)
}

// describeDifference tells another value from one that was partly overwritten or freed.
func describeDifference(got, want []byte) string {
	at := 0
	for at < min(len(got), len(want)) && got[at] == want[at] {
		at++
	}
	return fmt.Sprintf("%d bytes instead of %d, and from byte %d on %.16x", len(got), len(want), at, got[at:])
}

func TestAMissingItemIsAnError(t *testing.T) {
	scenario(t, 1, 0, func(t *testing.T, l *load) {
		check(l.founder.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error {
			for _, missing := range []int{1, 4, itemCount - 1} {
				items := c.Function("work", "items").Items(ctx, 1, missing)
				if err := (generatorLoad{l.simulation}).expectItems(ctx, items, 1, 0); yr.CodeOf(err) != yr.Communication {
					l.violationf("without item %d, the generator has ended with %v", missing, err)
				}
			}
			return nil
		}))
	})
}

func endWorkers(n *node) {
	for _, w := range n.current().parent.liveWorkers() {
		w.end()
	}
}

// The program has taken some items without reading them when the fault comes.
func TestAGeneratorDeliversEachItemOnce(t *testing.T) {
	loseNode := func(_ *load, producer *node) { producer.loseForGood() }
	for name, row := range map[string]struct {
		taken  int
		method bool
		drop   bool // the program drops the generator before the fault
		fault  func(l *load, producer *node)
	}{
		"its_worker_crashes":             {taken: 2, fault: func(_ *load, n *node) { endWorkers(n) }},
		"its_daemon_crashes":             {taken: 2, fault: func(_ *load, n *node) { n.crashDaemon() }},
		"its_node_is_lost":               {taken: 2, fault: loseNode},
		"its_node_is_lost_after_its_end": {taken: itemCount, fault: loseNode},
		"its_node_is_lost_after_a_drop":  {taken: 1, drop: true, fault: loseNode},
		"its_instance_is_lost":           {taken: 2, method: true, fault: loseNode},
		"the_callers_daemon_crashes_with_its_worker": {taken: 2, fault: func(l *load, n *node) {
			l.founder.crashDaemon()
			endWorkers(n)
		}},
		"the_node_of_an_earlier_run_is_lost": {taken: 2, fault: func(l *load, n *node) {
			l.operate(l.anyNode, http.MethodPost, "/yr/v1/nodes/"+string(n.name)+"/cordon")
			endWorkers(n)
			time.Sleep(3 * time.Second)
			if len(n.current().parent.liveWorkers()) > 0 {
				l.violationf("the second run is on the same node")
			}
			n.loseForGood()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, 1, 2, func(t *testing.T, l *load) {
				g, producer := generatorLoad{l.simulation}, l.all()[1]
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
				defer cancel()
				check(l.founder.inProgram(ctx, func(ctx context.Context, c *sdk.Client) (err error) {
					var items *sdk.Items
					if row.method {
						options := near(producer)
						options.RecoverRetryTimes = 1
						instance, err := c.Class("work", "Counter").With(options).Create(ctx)
						check(err)
						defer instance.Terminate(ctx)
						items = instance.ItemsWith(ctx, retried, "items", 1)
					} else {
						items = generateNear(ctx, c, producer, 1)
					}
					refs := make([]*sdk.Ref, row.taken)
					for i := range refs {
						refs[i], err = items.Next(ctx)
						check(err)
					}
					time.Sleep(time.Second)
					g.expectObjects(ctx, 1+min(row.taken+itemWindow, itemCount)) // the call's own result counts too
					if row.drop {
						items.Close()
					}
					row.fault(l, producer)
					for i, ref := range refs {
						check(g.expectItem(ctx, ref, 1, i))
					}
					if row.drop {
						return nil
					}
					return g.expectItems(ctx, items, 1, row.taken)
				}))
			})
		})
	}
}

func TestAPausedGeneratorLearnsOfItemsThatWereTakenWhileItsDaemonWasDown(t *testing.T) {
	scenario(t, 1, 1, func(t *testing.T, l *load) {
		g, producer := generatorLoad{l.simulation}, l.all()[1]
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		check(l.founder.inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
			items := generateNear(ctx, c, producer, 1)
			time.Sleep(time.Second)
			producer.crashDaemon()
			for range itemWindow {
				ref, err := items.Next(ctx)
				check(err)
				ref.Release()
			}
			return g.expectItems(ctx, items, 1, itemWindow)
		}))
	})
}

func (l generatorLoad) expectObjects(ctx context.Context, want int) {
	if counters, err := l.founder.counters(ctx); counters["objects"] != uint64(want) { //nolint:gosec // small
		l.violationf("the caller's node has %d objects instead of %d: %v", counters["objects"], want, err)
	}
}

func TestAPausedGeneratorDoesNotKeepTheOnlyWorkerFromAReconstruction(t *testing.T) {
	scenario(t, 1, 1, func(t *testing.T, l *load) {
		g, producer := generatorLoad{l.simulation}, l.all()[1]
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		check(l.founder.inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
			options := near(producer)
			options.RetryTimes, options.MaxInstances = 5, 1
			f := c.Function("work", "items").With(options)
			ended, paused := f.ItemsWith(ctx, sdk.ItemOptions{Retry: true}, 1), f.ItemsWith(ctx, retried, 2)
			time.Sleep(time.Second)
			producer.loseForGood()
			return errors.Join(g.expectItems(ctx, ended, 1, 0), g.expectItems(ctx, paused, 2, 0))
		}))
	})
}

func TestAnObjectIsFreedWhenTheCallThatReadsItHasEnded(t *testing.T) {
	scenario(t, 1, 1, func(t *testing.T, l *load) {
		check(l.founder.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error {
			object, err := c.Put(ctx, objectBytes(1))
			check(err)
			reader := c.Function("work", "checksum").With(near(l.all()[1])).Call(ctx, object)
			time.AfterFunc(time.Millisecond, l.founder.crashDaemon)
			check(object.ReleaseAndWait(ctx))
			select {
			case <-reader.Done():
			default:
				l.violationf("the object was reported as freed while a call needed it")
			}
			return reader.Wait(ctx)
		}))
	})
}
