package limits

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestPlainWritesArePaidAfterwards(t *testing.T) {
	f, now := newFixture(&kvpb.Limits{Rate: 200}), time.Now().Add(time.Hour) // PlainDebt reads the clock, which must not refill the buckets
	for range 599 {
		must.Equal(t, f.ChargePlain(app, 10, now), true)
	}
	paidAt, critical := f.PlainDebt(app)
	must.Equal(t, paidAt.Sub(now), 2*time.Second)
	must.Equal(t, critical, false)
	must.Equal(t, must.In(t).Get(f.Admit(app, &kvpb.PutRequest{}, 10, now, time.Minute)), 0)

	f.limit(nil)
	paidAt, _ = f.PlainDebt(app)
	must.Equal(t, paidAt.IsZero(), true)
	must.Equal(t, f.ChargePlain(app, 10, now), false)
}

func TestDebtOfPlainWritesIsBounded(t *testing.T) {
	const size = 1 << 20
	for limits, want := range map[*kvpb.Limits]int{{Rate: 200}: 200 + plainDebtMax, {WriteRate: size}: 1 + plainDebtBytesMax/size} {
		f, now, charged := newFixture(limits), time.Now().Add(time.Hour), 0
		for charged <= want && f.ChargePlain(app, size, now) {
			charged++
		}
		must.Equal(t, charged, want)
		must.Equal(t, f.ChargePlain(app, size, now.Add(time.Second)), true)
		_, critical := f.PlainDebt(app)
		must.Equal(t, critical, true)
	}
}
