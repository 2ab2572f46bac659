package agent

import "yr/pkg/yr"

// Summary counts this node's work, and names a few things that wait or have failed.
func (a *Agent) Summary() yr.Summary {
	s, c := a.router.Summary(), a.router.Counters()
	s.Tiers = yr.Tiers{
		Memory: yr.Tier{
			Bytes: c["store_used_bytes"], Capacity: a.opt.Store.Stats().Capacity,
			Hits: c["keys_memory_hits_total"], Evictions: c["keys_memory_evicted_total"],
		},
		Disk: yr.Tier{
			Bytes: c["disk_used_bytes"], Capacity: c["disk_capacity_bytes"],
			Hits: c["keys_disk_hits_total"], Evictions: c["keys_disk_evicted_total"],
		},
		RemoteHits: c["keys_remote_hits_total"], SecondLevelHits: c["keys_second_level_hits_total"],
		Misses: c["keys_misses_total"], Damaged: c["keys_disk_damaged_total"] + c["keys_restore_damaged_total"],
	}
	return s
}
