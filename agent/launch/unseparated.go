package launch

// A tenant's worker that has started before the rule tenant-files applied still runs as root. What it writes into the
// tenant's lasting folders is given to the tenant before another worker of a service starts, and when it ends.

import (
	"fmt"

	"yr/pkg/yr"
)

// noteAccount notes a starting plain worker of a tenant that has got the node's account.
func (l *Launcher) noteAccount(w *worker) {
	if w.account == l.own && l.mayHaveAccount(w.spec.Tenant) {
		l.mu.Lock()
		defer l.mu.Unlock()
		w.unseparated = w.spec.Tenant
	}
}

func (l *Launcher) hasUnseparatedWorkers(tenant yr.Tenant) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, w := range l.workers {
		if w.unseparated == tenant {
			return true
		}
	}
	return false
}

// usesLastingFolders reports whether a worker belongs to an application or a service. An adopted one may.
func (w *worker) usesLastingFolders() bool {
	_, isOfService := w.spec.Env["RUNTIME_CODE_ROOT"]
	isAdopted := w.grouped == nil
	return isOfService || isAdopted || w.spec.Env[applicationVariable] != ""
}

// giveLastingBefore runs before a worker starts in its account.
func (l *Launcher) giveLastingBefore(w *worker) {
	if w.account.user.ID != 0 && w.usesLastingFolders() && l.hasUnseparatedWorkers(w.spec.Tenant) {
		l.giveLastingAgain(w.account)
	}
}

// giveLastingAfter runs after a worker has ended. The many workers of functions cost one pass over the files.
func (l *Launcher) giveLastingAfter(w *worker) {
	stored, hasAccount := l.accounts.Load(w.unseparated)
	if hasAccount && (w.usesLastingFolders() || !l.hasUnseparatedWorkers(w.unseparated)) {
		l.giveLastingAgain(stored.(*account))
	}
}

func (l *Launcher) giveLastingAgain(a *account) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.isOpen.Load() || a.user.ID == 0 {
		return
	}
	if err := a.giveLasting(); err != nil {
		l.opt.Log.Warn().Err(err).Msg("tenant " + string(a.tenant) + " may be unable to write some of its files")
	}
}

// giveLasting makes the tenant the owner of all in its lasting folders. a.mu is held.
func (a *account) giveLasting() error {
	if a.folders.lasting == "" {
		return nil
	}
	if err := a.user.GiveTree(a.folders.lasting); err != nil {
		return fmt.Errorf("give it %s: %w", a.folders.lasting, err)
	}
	return nil
}
