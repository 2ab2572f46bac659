package tasks

// Admission is how far an invocation is in its group.
type Admission string

// An invocation joins its group when its delay is over, and leaves it with its end. Outside of it, its Turn is empty.
const (
	Held     Admission = "held"     // it waits in the group's line
	Admitted Admission = "admitted" // it counts against the group's concurrency
	Begun    Admission = "begun"    // and has counted against its rate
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

// CanAdmit reports whether one more can be admitted. The rate counts beginnings, so with one, each waits for the last to begin.
func (g *Group) CanAdmit() bool { return g.Open < g.Concurrency && (g.Rate == 0 || g.Admitted == 0) }

// Admit gives an invocation its turn.
func (g *Group) Admit(v *Invocation, now Time) {
	if v.Admission = Admitted; g.Next > now {
		v.NotBefore = g.Next
		if g.Rate > 0 { // Next is later than this only if a clock was ahead, or the rate has been raised
			v.NotBefore = min(g.Next, now.Add(1/g.Rate))
		}
	}
}

// Update does what a change of an invocation means for its group. If it is Held now and was not, its place is Tail-1.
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
		if v.Admission = Begun; g.Rate > 0 {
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
