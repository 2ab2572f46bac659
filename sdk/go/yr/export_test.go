package yr

// Numbers returns how many functions and instances a client has registered with the daemon.
func Numbers(c *Client) uint32 {
	c.numbers.mu.Lock()
	defer c.numbers.mu.Unlock()
	return c.numbers.last
}

// Define gives a function its number, as its first call would.
func Define(f *Function) error {
	_, err := f.target()
	return err
}
