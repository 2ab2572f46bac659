package keys_test

// Counters, compare-and-set, times to live and listings in the histories of history_test.go.
//
// All values are numbers. Only compare-and-set gives a time to live, and only its values are negative, so the model
// knows from a value whether its key expires.

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"yr/agent/keys"
	"yr/pkg/yr"
)

// withUpdates replaces some actions with those of this file.
func (c *client) withUpdates(a action) action {
	c.values++
	a.value = fmt.Sprint(c.values * 1_000_000)
	switch n := c.w.rand.IntN(200); {
	case n == 0: // it visits all slots, so it is rare
		a.op = "list"
	case n < 10:
		a.op = "ttl"
	case n < 45:
		a.op = "increment"
	case n < 75:
		a.op, a.value = "swap", c.lastRead[a.key]+">-"+a.value
	case n < 80:
		a.op, a.value = "swap", c.lastRead[a.key]+">"
	case n < 110:
		a.op = "exist"
	}
	return a
}

func (a action) isRead() bool { return slices.Contains([]string{"get", "ttl", "list", "exist"}, a.op) }

// applyTo is the model: the state after an action of this file, and the action's output.
func (a action) applyTo(state string) (after, output string, ok bool) {
	switch a.op {
	case "increment":
		number, _ := strconv.Atoi(state)
		return strconv.Itoa(number + 1), strconv.Itoa(number + 1), true
	case "swap":
		if expected, value, _ := strings.Cut(a.value, ">"); state == expected {
			return value, "true", true
		}
		return state, "false", true
	case "ttl":
		return state, fmt.Sprint(state != "", strings.HasPrefix(state, "-")), true
	case "list", "exist":
		return state, strconv.FormatBool(state != ""), true
	}
	return "", "", false
}

func (c *client) askState(m *member, a action, end func(output string, code yr.Code)) {
	key := []byte(a.key)
	switch a.op {
	case "increment":
		m.Update(&keys.Update{Session: c.session, Key: key, Mode: c.mode, Increment: true, Amount: 1}, func(u keys.Updated, err error) {
			end(fmt.Sprint(u.Sum), yr.CodeOf(err))
		})
	case "swap":
		expected, value, _ := strings.Cut(a.value, ">")
		swap := &keys.Update{Session: c.session, Key: key, Expected: []byte(expected), Value: []byte(value), Mode: c.mode}
		swap.TTL = time.Hour // longer than any history, and shorter than most steps of the wall clock
		m.Update(swap, func(u keys.Updated, err error) { end(fmt.Sprint(u.Applied), yr.CodeOf(err)) })
	case "ttl":
		m.Stat("", key, func(s *keys.Stat, err error) {
			if yr.CodeOf(err) == yr.ObjectNotFound {
				err = nil
			}
			end(fmt.Sprint(s != nil && s.Version > 0, s != nil && !s.Expires.IsZero()), yr.CodeOf(err))
		})
	case "exist":
		m.Names(&keys.Names{What: keys.Exist, Session: c.session, Keys: [][]byte{key}}, func(outcomes []keys.Outcome, err error) {
			o := append(outcomes, keys.Outcome{})[0] // an absent key has no outcome
			end(fmt.Sprint(o.Number > 0), cmp.Or(o.Code, yr.CodeOf(err)))
		})
	case "list":
		m.List(&keys.List{Prefix: key, Limit: 10_000}, func(listed []keys.Listed, _ uint64, err error) {
			found := slices.ContainsFunc(listed, func(l keys.Listed) bool { return string(l.Key) == a.key })
			end(fmt.Sprint(found), yr.CodeOf(err))
		})
	}
}
