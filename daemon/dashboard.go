package daemon

import "yr/gateway"

func (d *Daemon) listenDashboard() (door, error) { return door{}, nil }

func (d *Daemon) dashboardOptions(door) gateway.Dashboard { return gateway.Dashboard{} }
