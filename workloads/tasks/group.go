package tasks

// Admission is the state of an invocation within its group.
type Admission string

// An invocation joins its group when its delay is over, and leaves when it ends. Outside the group, its Admission is empty.
const (
	Held     Admission = "held"     // waiting in the group's queue
	Admitted Admission = "admitted" // counted against the group's concurrency
	Begun    Admission = "begun"    // also counted against the group's rate
)

// Group tracks invocations of a function that share limits, such as those of one customer.
type Group struct {
	Concurrency int     `json:"concurrency"` // both limits come from the policy of the last invocation to join
	Rate        float64 `json:"rate"`

	Open     int  `json:"open"`     // admitted or begun
	Admitted int  `json:"admitted"` // admitted but not begun
	Next     Time `json:"next"`     // the earliest start that the rate allows
	Head     int  `json:"head"`     // the first position in the queue
	Tail     int  `json:"tail"`     // the position after the last
}

// CanAdmit reports whether another invocation can be admitted. A rate limits starts, so with a rate the previous invocation must have
// begun.
func (g *Group) CanAdmit() bool { return g.Open < g.Concurrency && (g.Rate == 0 || g.Admitted == 0) }

// Admit admits an invocation, delaying it if the rate requires.
func (g *Group) Admit(v *Invocation, now Time) {
	v.Admission = Admitted
	if g.Next > now {
		v.NotBefore = g.Next
		if g.Rate > 0 { // Next is later than this only if a clock was ahead, or the rate has been raised
			v.NotBefore = min(g.Next, now.Add(1/g.Rate))
		}
	}
}

// Update applies the change of an invocation to its group. A newly Held invocation has the position Tail-1.
func (g *Group) Update(was Admission, v *Invocation, p *Policy, now Time) {
	switch {
	case v.Ended != 0:
		v.Admission = ""
	case v.Admission == "" && v.Ready():
		g.Concurrency, g.Rate = max(1, p.GroupConcurrency), p.GroupRate
		if g.Head == g.Tail && g.CanAdmit() {
			g.Admit(v, now)
		} else {
			v.Admission = Held
			g.Tail++
		}
	case v.Admission == Admitted && v.State == Running:
		v.Admission = Begun
		if g.Rate > 0 {
			g.Next = now.Add(1 / g.Rate)
		}
	}
	g.count(was, -1)
	g.count(v.Admission, 1)
}

func (g *Group) count(t Admission, n int) {
	if t == Admitted {
		g.Admitted += n
	}
	if t == Admitted || t == Begun {
		g.Open += n
	}
}
