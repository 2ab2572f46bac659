package peer

// Links that were opened to a node after its end. No verdict about that node follows, so Fence never closes them.

import "yr/pkg/yr"

// Linked returns the nodes to which there is a link.
func (p *Peers) Linked() (nodes []yr.Node) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for node := range p.links {
		nodes = append(nodes, node)
	}
	return nodes
}

// CloseUnmet closes the link to a node, unless it has ever reached that node. It never waits.
func (p *Peers) CloseUnmet(node yr.Node) {
	p.mu.Lock()
	l := p.links[node]
	p.mu.Unlock()
	if l != nil && l.fence(0) {
		p.forget(l)
	}
}
