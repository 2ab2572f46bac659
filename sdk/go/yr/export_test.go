package yr

// Numbers returns how many functions and instances a client has registered with the daemon.
func Numbers(c *Client) uint32 {
	c.numbers.mu.Lock()
	defer c.numbers.mu.Unlock()
	return c.numbers.last
}
