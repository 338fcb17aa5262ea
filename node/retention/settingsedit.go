package retention

import (
	"fmt"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// SetIn returns the values of the settings that a record sets, by name.
func (k *Keeper) SetIn(s *proto.Settings) map[string]string {
	values := map[string]string{}
	for _, f := range k.fields(s) {
		if f.Set {
			values[f.Name] = f.Value
		}
	}
	return values
}

// Edit is Set for a record, which it leaves to the caller to check and to store.
func (k *Keeper) Edit(s *proto.Settings, name, value string) error {
	for _, f := range k.fields(s) {
		if f.Name == name {
			return f.set(value)
		}
	}
	return fmt.Errorf("the cluster has no setting %.40q: 'atoll cluster settings list' shows all", name)
}

// CheckTogether refuses a record whose settings don't fit together.
func (k *Keeper) CheckTogether(s *proto.Settings) error {
	ages := k.store.Ages()
	if s.CollectUntaggedMs != nil {
		ages.Untagged = time.Duration(s.GetCollectUntaggedMs()) * time.Millisecond
	}
	return checkUntagged(ages, s)
}
