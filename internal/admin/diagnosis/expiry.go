package diagnosis

import (
	"fmt"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// These are the thresholds of the alerts KvorumCertificateEnds and KvorumBackupTooOld.
	certificateNotice = 14 * 24 * time.Hour
	backupAgeMax      = 26 * time.Hour
	// backupSilenceMax is how long a continuous backup may go without polling for changes. It normally polls every few seconds.
	backupSilenceMax = time.Minute
	// lastReportDelay is how long after its last poll for changes a continuous backup may still report a successful save. A later
	// report must come from another backup.
	lastReportDelay = 30 * time.Second
)

// expiringCertificate names the certificate or CA that expires first.
func expiringCertificate(e *Evidence) []Finding {
	first, holders := e.OwnCertificate, []string{"this client"}
	for _, st := range e.answering() {
		switch c := st.GetDiagnostics().GetCertificate(); {
		case c == nil:
		case first == nil || c.GetTimeMillis() < first.GetTimeMillis():
			first, holders = c, []string{st.GetNode()}
		case c.GetTimeMillis() == first.GetTimeMillis() && c.GetCa() == first.GetCa():
			holders = append(holders, st.GetNode())
		}
	}
	end := time.UnixMilli(first.GetTimeMillis()).UTC()
	left := end.Sub(e.Time)
	if first == nil || left >= certificateNotice {
		return nil
	}
	what, when, level := "the certificate", "expires in "+span(left), Warning
	if first.GetCa() {
		what = "a CA"
	}
	if left <= 0 {
		when, level = "has expired", Degraded
	}
	return []Finding{{
		Level:   level,
		Summary: fmt.Sprintf("%s of %s %s", what, list(holders), when),
		Detail: fmt.Sprintf("It is in %s on %s. New connections fail from %s. Replace it, for example with `kvorum cert renew`.",
			first.GetFile(), holders[0], end.Format("2006-01-02 15:04 UTC")),
		Runbook: "troubleshooting.md#a-certificate-expires",
	}}
}

// staleBackup reports backups that have stopped. Nodes forget backups when they restart, so it is not a finding if no backup is
// known.
func staleBackup(e *Evidence) []Finding {
	saved, silence := e.newest((*kvpb.Diagnostics).GetBackupAgeMillis), e.newest((*kvpb.Diagnostics).GetContinuousBackupAgeMillis)
	// Each backup reports to only one node, so the age of the last backup is certain only if all nodes answer.
	complete := len(e.answering()) == len(e.Members)
	replaced := saved > 0 && saved < silence-lastReportDelay
	switch {
	case !e.available():
	case silence > backupSilenceMax && !replaced:
		return []Finding{{
			Level:   Warning,
			Summary: fmt.Sprintf("the continuous backup has read no changes for %s", span(silence)),
			Detail:  "Check that `kvorum snapshot save --follow` runs, and read its log. If you stopped it on purpose, the next saved backup ends this warning.",
			Runbook: "troubleshooting.md#the-continuous-backup-is-behind",
		}}
	case saved > backupAgeMax && complete:
		return []Finding{{
			Level:   Warning,
			Summary: fmt.Sprintf("the last known backup is %s old", span(saved)),
			Detail:  "Read the log of the backup job, and meanwhile run `kvorum snapshot save FILE`.",
			Runbook: "troubleshooting.md#the-last-backup-is-too-old",
		}}
	}
	return nil
}
