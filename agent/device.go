package agent

import (
	"cmp"

	"yr/agent/devices/table"
	"yr/agent/session"
	"yr/pkg/descriptors"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// serveDevices admits a connection that opens with DEVICES as it would a data
// client's session, and leaves it to agent/devices.
func (a *Agent) serveDevices(c *session.Conn, from origin, body []byte, pid int, opened func()) {
	hello := &wirepb.Hello{}
	err := wire.DecodeMessage(wire.Devices, body, hello)
	hello.Role = uint32(yr.RoleData)
	identity, refused := a.identify(hello, from)
	tenant := cmp.Or(yr.Tenant(hello.GetTenant()), yr.DefaultTenant)
	if err == nil && tenant.IsHidden() {
		err = yr.E("hello", yr.ParamInvalid, "%q is no name of a tenant", tenant)
	}
	err = cmp.Or(err, refused, a.opt.Access.check(c, hello), descriptors.Check("session", descriptors.ForSession))
	if err == nil {
		opened()
		defer identity.whenEnded(func(error) { _ = c.Unix().Close() })()
		who := table.Member{ID: string(tenant) + "/" + hello.GetPrefix(), Tenant: tenant, PID: pid, Command: hello.GetCommand()}
		err = a.opt.DeviceObjects.Serve(c.Unix(), who, func() error {
			_, err := c.Unix().Write(wire.AppendEmpty(nil, wire.Devices, 0))
			return err
		})
	}
	if err != nil {
		a.refuse(c, err)
		return
	}
	c.Close()
}
