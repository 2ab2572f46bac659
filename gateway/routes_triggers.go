package gateway

import (
	"yr/gateway/httpapi"
	"yr/workloads/appspec"
	"yr/workloads/triggers"
)

func triggerRows() []rule {
	const one = httpapi.TriggersPath + "/{name}"
	return []rule{
		lists[appspec.TriggerView](row("GET "+httpapi.TriggersPath, view, filtered, "Triggers, with their lag and errors.").
			query("application")),
		row("GET "+one, view, filtered, "Show a trigger.").query("application").returns(appspec.TriggerView{}),
		row("PUT "+one, admin, clusterWide, "Create or replace a trigger for the actors of Spawn.").
			takes(appspec.Trigger{}).returns(appspec.TriggerView{}),
		row("DELETE "+one, admin, clusterWide, "Remove such a trigger with its dead letters.").returns(triggers.ID{}),
		row("GET "+one+"/dead-letters", develop, filtered, "The messages that a trigger could not pass on.").
			query("application after limit").returns(appspec.TriggerDeadLetters{}),
		row("DELETE "+one+"/dead-letters", develop, filtered, "Discard the dead letters up to a number, and count them.").
			query("application through").returns(0),
	}
}
