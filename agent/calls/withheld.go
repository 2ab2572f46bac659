package calls

// A call that its target must not see yet, because it is not known whether its caller may use all of its IDs.

type withholding uint8

const (
	notWithheld withholding = iota
	beforeSubmit
	atSubmit // it holds its arguments, and Proceed must submit it
)

// Withhold keeps a new call from its target and from its arguments' values, until Proceed.
func (c *Call) Withhold() { c.withheld = beforeSubmit }

// Proceed ends Withhold, and fails the call if refusal is set. A target that is not nil replaces the call's.
func (c *Call) Proceed(target Target, refusal error) {
	wasSubmitted := c.withheld == atSubmit
	c.withheld = notWithheld
	switch {
	case c.table == nil || c.state != Waiting: // a repeated call has given way to the first, or the call has ended
	case refusal != nil:
		c.Fail(refusal)
	case wasSubmitted:
		if target != nil {
			c.Target.Detach(c, c.state)
			c.Target = target
			c.Target.Attach(c)
		}
		c.Resubmit()
	}
}
