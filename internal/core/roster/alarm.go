package roster

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api"
)

// alarmsMax bounds the alarms that operators can raise manually.
const alarmsMax = 64

// setAlarm raises or clears a manual no_space alarm. As in etcd, the id need not be a member's.
func setAlarm(r *command.Roster, id uint64, raised bool) error {
	if err := capability.ManualAlarms.Require(r, "an alarm that is set by hand"); err != nil {
		return err
	}
	switch i, found := slices.BinarySearch(r.Alarms, id); {
	case raised && !found && len(r.Alarms) >= alarmsMax:
		return api.Errorf(api.KindTooLarge, "%d alarms are raised already: clear some first", alarmsMax)
	case raised && !found:
		r.Alarms = slices.Insert(r.Alarms, i, id)
	case !raised && found:
		r.Alarms = slices.Delete(r.Alarms, i, i+1)
	}
	return nil
}
