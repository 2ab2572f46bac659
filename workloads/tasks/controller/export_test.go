package controller

// CollectGarbage returns after a whole pass of the collection, and reports whether the controller still runs.
func (c *Controller) CollectGarbage() bool {
	for range 3 { // the third send succeeds when the pass that the first has caused is over
		select {
		case c.gcWake <- struct{}{}:
		case <-c.ctx.Done():
		}
	}
	return c.ctx.Err() == nil
}

// FireSchedules does all that the next ticks would do for schedules, and reports whether the controller still runs.
func (c *Controller) FireSchedules() bool {
	c.walk(func(string) string {
		if c.fireSchedules(); c.schedulesBusy {
			return "more"
		}
		return ""
	})
	return c.ctx.Err() == nil
}

// Crash stops the controller without a last transaction.
func (c *Controller) Crash() { c.stop(errDeposed) }

// CombineStored is what any master does while an older one is a member.
var CombineStored = combineStored

// OpenTotal returns the number of open invocations.
func (c *Controller) OpenTotal() int64 { return c.openTotal.Load() }
