package inventory

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxListBytes bounds a list before it is compressed.
	maxListBytes = 16 << 20
	// cachedListBytes bounds each of the cache's two generations, as the lists are encoded. They take about four times that in memory.
	cachedListBytes = 4 << 20
	// listOverhead is what a list counts for in the cache besides its bytes.
	listOverhead = 128
	// listCacheAge is how long a generation lasts, so that an idle node keeps no lists.
	listCacheAge = time.Minute
)

// list is a decoded list, which nobody may change.
type list struct {
	*proto.PackageList
	bytes int
}

var listDecoder = sync.OnceValues(func() (*zstd.Decoder, error) {
	return zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxListBytes), zstd.WithDecoderConcurrency(foldsAtOnce))
})

func decodeList(packed []byte) (list, error) {
	decoder, err := listDecoder()
	if err != nil {
		return list{}, err
	}
	encoded, err := decoder.DecodeAll(packed, nil)
	if err != nil {
		return list{}, err
	}
	decoded := list{&proto.PackageList{}, len(encoded)}
	if err := pb.Unmarshal(encoded, decoded.PackageList); err != nil {
		return list{}, err
	}
	for _, file := range decoded.GetFiles() {
		for _, p := range file.GetPackages() {
			if p.GetType() == "chiseled" { // Lists are stored with this type (unpack/chisel.go).
				p.Type = string(packages.Deb)
			}
		}
	}
	return decoded, nil
}

func digestOf(content []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(content)) }

// list returns a layer's list.
func (i *Inventory) list(ctx context.Context, layer string, stored *proto.StoredList) (list, error) {
	if stored.GetSize() == 0 {
		return list{PackageList: &proto.PackageList{}}, nil
	}
	if cached, found := i.lists.get(stored.GetDigest()); found {
		return cached, nil
	}
	packed := stored.GetContent()
	if len(stored.GetExtentIds()) > 0 {
		state, extents, err := i.store.LocalLayer(layer)
		if err == nil {
			packed, err = i.readAll(ctx, extents, state.GetList().GetSize())
		}
		if err != nil {
			return list{}, err
		}
	}
	if digestOf(packed) != stored.GetDigest() {
		return list{}, errors.New("the list has changed")
	}
	decoded, err := decodeList(packed)
	if err == nil {
		i.lists.put(stored.GetDigest(), decoded)
	}
	return decoded, err
}

// listCache keeps the lists that were used lately, by digest. What is not used for a whole generation goes.
type listCache struct {
	mu         sync.Mutex
	young, old map[string]list
	youngBytes int
	aging      *time.Timer
}

func (c *listCache) get(digest string) (cached list, found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if cached, found = c.young[digest]; !found {
		if cached, found = c.old[digest]; found {
			c.add(digest, cached)
		}
	}
	return cached, found
}

func (c *listCache) put(digest string, l list) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.add(digest, l)
}

func (c *listCache) add(digest string, l list) {
	if c.young == nil || c.youngBytes > cachedListBytes {
		c.turn()
	}
	c.young[digest] = l
	c.youngBytes += l.bytes + listOverhead
	if c.aging == nil {
		c.aging = time.AfterFunc(listCacheAge, c.age)
	}
}

func (c *listCache) turn() { c.old, c.young, c.youngBytes = c.young, map[string]list{}, 0 }

func (c *listCache) age() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.turn(); len(c.old) > 0 {
		c.aging.Reset(listCacheAge)
	} else {
		c.aging = nil
	}
}
