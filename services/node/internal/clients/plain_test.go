package clients

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestPlainWritesArePaidAfterwards(t *testing.T) {
	f, now := newFixture(&kvpb.Limits{Rate: 200}), time.Now()
	for range 599 {
		must.Equal(t, f.ChargePlain(app, 10, now), true)
	}
	must.Equal(t, f.PlainPaidAt(app).Sub(now), 2*time.Second)
	must.Equal(t, must.In(t).Get(f.Admit(app, &kvpb.PutRequest{}, 10, now, time.Minute)), 0)

	f.limit(nil)
	must.Equal(t, f.PlainPaidAt(app).IsZero(), true)
	must.Equal(t, f.ChargePlain(app, 10, now), false)
}

func TestDebtOfPlainWritesIsBounded(t *testing.T) {
	const size = 1 << 20
	for limits, want := range map[*kvpb.Limits]int{{Rate: 200}: 200 + plainDebtMax, {WriteRate: size}: 1 + plainDebtBytesMax/size} {
		f, now, charged := newFixture(limits), time.Now(), 0
		for charged <= want && f.ChargePlain(app, size, now) {
			charged++
		}
		must.Equal(t, charged, want)
		must.Equal(t, f.ChargePlain(app, size, now.Add(time.Second)), true)
	}
}
