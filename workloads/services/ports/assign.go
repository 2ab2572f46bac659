package ports

// Chooses the port of an application. A claim in the records keeps two nodes from choosing the same port. The claim
// outlives the function, so a name that is deployed again gets its old URL, and old links reach no other application.

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"

	"yr/pkg/durable"
	"yr/pkg/functions"
	"yr/pkg/yr"
)

const (
	claimPrefix = "services/ports/"
	// reservation is how long a deployment may take between the assignment of its port and its registration.
	reservation = time.Hour
)

// claim is the record of a port.
type claim struct {
	Function string    `json:"function"` // the URN of a draft
	At       time.Time `json:"at"`

	revision durable.Revision
}

// isForeign reports whether a function of another tenant than u's has had the port.
func (c claim) isForeign(u yr.URN) bool {
	former, err := yr.ParseURN(c.Function)
	return err == nil && former.Tenant != u.Tenant
}

// Assign returns the port of an application that is about to be registered, and opens it on this node. An application
// keeps its port, with a warning if another program holds it.
func (p *Ports) Assign(ctx context.Context, u yr.URN) (number int, warning string, _ error) {
	if f := p.opt.Registry.Get(u); f != nil && f.Service.Port != 0 {
		return f.Service.Port, p.reopen(f.Service.Port, u), nil
	}
	claims, err := p.readClaims(ctx)
	if err != nil {
		return 0, "", err
	}
	value, _ := json.Marshal(claim{Function: u.String(), At: time.Now()})
	for _, number := range p.candidates(u, claims) {
		key := claimKey(number)
		if claims[key].isForeign(u) {
			if p.opt.Registry.IsRestricted(ctx) {
				break
			}
			warning = fmt.Sprintf("port %d was another tenant's, whose visitors may still come; widen values.frontend.app_ports", number)
		}
		if !p.reserve(number, u) {
			continue
		}
		_, won, err := durable.CompareAndSet(ctx, p.opt.Records, key, claims[key].revision, value)
		if won {
			return number, warning, nil
		}
		p.unreserve(number)
		if err != nil {
			return 0, "", err
		}
	}
	return 0, "", functions.InUse.Errorf("%s needs a port, and none from %d to %d is free; "+
		"widen values.frontend.app_ports, or give the application a host name", u.Name, p.opt.First, p.opt.Last)
}

func claimKey(number int) string { return claimPrefix + strconv.Itoa(number) }

func (p *Ports) readClaims(ctx context.Context) (map[string]claim, error) {
	claims := map[string]claim{}
	for record, err := range durable.All(ctx, p.opt.Records, claimPrefix) {
		if err != nil {
			return nil, err
		}
		c := claim{revision: record.Revision}
		if err := json.Unmarshal(record.Value, &c); err != nil {
			return nil, fmt.Errorf("the record %s cannot be read: %w", record.Key, err)
		}
		claims[record.Key] = c
	}
	return claims, nil
}

// candidates lists the ports that a function may take, the best first.
func (p *Ports) candidates(u yr.URN, claims map[string]claim) []int {
	var own, unclaimed, abandoned, foreign []int
	registered := p.registered()
	for number := p.opt.First; number <= p.opt.Last; number++ {
		if _, inUse := registered[number]; inUse {
			continue
		}
		switch c, claimed := claims[claimKey(number)]; {
		case !claimed:
			unclaimed = append(unclaimed, number)
		case c.Function == u.String():
			own = append(own, number)
		case time.Since(c.At) <= reservation:
		case c.isForeign(u):
			foreign = append(foreign, number)
		default:
			abandoned = append(abandoned, number)
		}
	}
	return slices.Concat(own, unclaimed, abandoned, foreign)
}

// reserve opens a port before it is claimed, so that no other program can take it in between.
func (p *Ports) reserve(number int, u yr.URN) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if other := p.ports[number]; other != nil && other.function != u {
		expired := !other.reservedUntil.IsZero() && time.Now().After(other.reservedUntil)
		if !expired {
			return false
		}
	}
	open, err := p.listen(number, u)
	if err != nil {
		p.remove(number)
		return false
	}
	open.reservedUntil = time.Now().Add(reservation)
	return true
}

// unreserve closes a port whose claim has failed, unless the winner has been registered meanwhile.
func (p *Ports) unreserve(number int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if open := p.ports[number]; open != nil && !open.reservedUntil.IsZero() {
		p.remove(number)
	}
}

// reopen returns a warning if the port of a registered function cannot be opened.
func (p *Ports) reopen(number int, u yr.URN) (warning string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if open, err := p.listen(number, u); len(open.listeners) == 0 {
		return fmt.Sprintf("this node cannot open the application's port (%v); "+
			"end the program that holds it, or undeploy the application first to get another port", err)
	}
	return ""
}
