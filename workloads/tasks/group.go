package tasks

// Turn is how far an invocation is in its group.
type Turn string

// An invocation joins its group when its delay is over, and leaves it with its end. Outside of it, its Turn is empty.
const (
	Held     Turn = "held"     // it waits in the group's line
	Admitted Turn = "admitted" // it counts against the group's concurrency
	Begun    Turn = "begun"    // and has counted against its rate
)

// Group is the invocations of a function that share limits, such as those of one customer.
type Group struct {
	Concurrency int     `json:"concurrency"` // as the latest to join has them
	Rate        float64 `json:"rate"`

	Open     int  `json:"open"`     // admitted or begun
	Admitted int  `json:"admitted"` // and not begun
	Next     Time `json:"next"`     // before which the rate lets none begin
	Head     int  `json:"head"`     // the line has the places from here
	Tail     int  `json:"tail"`     // to before here
}

// HasRoom reports whether one more can be admitted. The rate counts beginnings, so with one, each waits for the last to begin.
func (g *Group) HasRoom() bool { return g.Open < g.Concurrency && (g.Rate == 0 || g.Admitted == 0) }

// Admit gives an invocation its turn.
func (g *Group) Admit(v *Invocation, now Time) {
	if v.Turn = Admitted; g.Next > now {
		v.NotBefore = g.Next
		if g.Rate > 0 { // Next is later than this only if a clock was ahead, or the rate has been raised
			v.NotBefore = min(g.Next, now.Add(1/g.Rate))
		}
	}
}

// Follow does what a change of an invocation means for its group. If it is Held now and was not, its place is Tail-1.
func (g *Group) Follow(was Turn, v *Invocation, p *Policy, now Time) {
	switch {
	case v.Ended != 0:
		v.Turn = ""
	case v.Turn == "" && v.Ready():
		g.Concurrency, g.Rate = max(1, p.GroupConcurrency), p.GroupRate
		if g.Head == g.Tail && g.HasRoom() {
			g.Admit(v, now)
		} else {
			v.Turn = Held
			g.Tail++
		}
	case v.Turn == Admitted && v.State == Running:
		if v.Turn = Begun; g.Rate > 0 {
			g.Next = now.Add(1 / g.Rate)
		}
	}
	g.count(was, -1)
	g.count(v.Turn, 1)
}

func (g *Group) count(t Turn, n int) {
	if t == Admitted {
		g.Admitted += n
	}
	if t == Admitted || t == Begun {
		g.Open += n
	}
}
