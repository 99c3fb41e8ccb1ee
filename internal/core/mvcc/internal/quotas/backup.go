package quotas

import (
	"encoding/binary"
	"fmt"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// backup saves and verifies the limits of quotas in a backup. Their usage is counted again after a restore.
type backup struct{}

func (backup) In(p *kvpb.BackupPage) bool { return len(p.Quotas) > 0 }

func (backup) NewVerifier() feature.Verifier { return &verifier{} }

// Save implements feature.Backup. Its cursor is the index of the next quota, in 4 bytes.
func (backup) Save(s feature.State, page feature.Page, from []byte) (next []byte, err error) {
	all, err := readLimits(s.View())
	if err != nil {
		return nil, err
	}
	var n uint32
	if len(from) >= 4 {
		n = binary.BigEndian.Uint32(from)
	}
	for ; int64(n) < int64(len(all)); n++ {
		if page.Full() {
			return binary.BigEndian.AppendUint32(nil, n), nil
		}
		if err := page.Add(&kvpb.BackupPage{Quotas: []*kvpb.Quota{all[n].show()}}); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// Load implements feature.Applier. It skips the quotas of buckets, which were created when the buckets were loaded.
func (a *Applier) Load(p *kvpb.BackupPage) error {
	for _, q := range p.Quotas {
		if q.Bucket {
			continue
		}
		if _, err := a.set(q.Prefix, false, amounts{q.MaxBytes, q.MaxKeys, q.MaxHistoryBytes}); err != nil {
			return err
		}
	}
	return nil
}

type verifier struct{ last quota }

func (v *verifier) Verify(p *kvpb.BackupPage, _ int64, _ feature.Keys) error {
	for _, q := range p.Quotas {
		if e := check(&kvpb.QuotaSetRequest{Prefix: q.Prefix, MaxBytes: q.MaxBytes, MaxKeys: q.MaxKeys, MaxHistoryBytes: q.MaxHistoryBytes}); e != nil {
			return fmt.Errorf("the quota %q of the backup: %w", q.Prefix, e)
		}
		next := quota{prefix: q.Prefix, bucket: q.Bucket}
		if compare(&v.last, &next) >= 0 {
			return fmt.Errorf("the quota %q of the backup is out of order", q.Prefix)
		}
		v.last = next
	}
	return nil
}

func (*verifier) Complete() error { return nil }
