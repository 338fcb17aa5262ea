package outbound

import (
	"errors"
	"fmt"
	"io"
	"net/http"
)

// continuing is the body of a blob. After a break or a stall it asks for the rest, for as long as each try brings something. Many
// registries serve ranges without saying so in Accept-Ranges.
type continuing struct {
	client  *Client
	request *http.Request
	body    io.ReadCloser
	// offset is how much was read, and began how much of that was before body.
	offset, began int64
}

func (c *continuing) Read(p []byte) (int, error) {
	for {
		n, err := c.body.Read(p)
		c.offset += int64(n)
		if err == nil || errors.Is(err, io.EOF) || c.offset == c.began || !c.askForRest() {
			return n, err
		}
		if n > 0 {
			return n, nil
		}
	}
}

// askForRest reports whether it has got the rest. If not, the break is the better explanation.
func (c *continuing) askForRest() bool {
	c.began = c.offset
	r := c.request.Clone(c.request.Context())
	r.Header.Set("Range", fmt.Sprintf("bytes=%d-", c.offset))
	response, err := c.client.send(r)
	if err != nil {
		return false
	}
	if !isRangeFrom(response, c.offset) {
		response.Body.Close()
		return false
	}
	c.body.Close()
	c.body = response.Body
	return true
}

func (c *continuing) Close() error { return c.body.Close() }
