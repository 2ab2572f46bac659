package calls

import "yr/agent/jobs"

// jobLists links the unfinished calls of each job, so that the end of a job does not scan the calls of other jobs.
// It holds each job's newest call.
type jobLists map[*jobs.Job]*Call

// jobLinks are a call's place in its job's list.
type jobLinks struct{ older, newer *Call }

// hot: once per call.
func (l jobLists) add(c *Call) {
	newest := l[c.Job]
	if newest != nil {
		newest.inJob.newer = c
	}
	c.inJob = jobLinks{older: newest}
	l[c.Job] = c
}

// hot: once per call.
func (l jobLists) remove(c *Call) {
	older, newer := c.inJob.older, c.inJob.newer
	c.inJob = jobLinks{}
	if older != nil {
		older.inJob.newer = newer
	}
	switch {
	case newer != nil:
		newer.inJob.older = older
	case older != nil:
		l[c.Job] = older
	case l[c.Job] == c: // a constructor is in no list
		delete(l, c.Job)
	}
}

// of returns the calls of a job, the newest first.
func (l jobLists) of(j *jobs.Job) (list []*Call) {
	for c := l[j]; c != nil; c = c.inJob.older {
		list = append(list, c)
	}
	return list
}
