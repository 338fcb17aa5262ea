package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"
)

const (
	// readyTimeout is how long a server may take until it serves.
	readyTimeout = 2 * time.Minute
	// readyInterval is the time between two questions whether it does.
	readyInterval = 50 * time.Millisecond
	// askTimeout bounds one of them.
	askTimeout = 10 * time.Second
	// maxAnswerBytes bounds what is read of an answer.
	maxAnswerBytes = 4 * mib
)

// probe fails unless a server is ready.
type probe func(context.Context) error

// answers is a probe that a URL answers 200.
func answers(url string) probe {
	return func(ctx context.Context) error {
		_, err := ask(ctx, url)
		return err
	}
}

// listens is a probe that an address takes connections.
func listens(address string) probe {
	return func(ctx context.Context) error {
		conn, err := (&net.Dialer{Timeout: askTimeout}).DialContext(ctx, "tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	}
}

// await returns when a probe succeeds. It fails when the process that should answer has ended.
func await(ctx context.Context, p *process, ready probe) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	ticker := time.NewTicker(readyInterval)
	defer ticker.Stop()
	for {
		last := ready(ctx)
		if last == nil {
			return nil
		}
		if err := p.failure(); err != nil {
			return err
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return fmt.Errorf("%s does not serve: %w: %w", p.name(), ctx.Err(), last)
		}
	}
}

// ask returns what a URL answers. Another status than 200 is an error.
func ask(ctx context.Context, url string) (body []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	request.Close = true                                    // servers come and go
	response, err := (&http.Transport{}).RoundTrip(request) // without a proxy from the environment
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes)); err != nil {
		return nil, fmt.Errorf("GET %s: %w", url, err)
	}
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("GET %s answers %s", url, response.Status)
	}
	return body, nil
}

// seriesValue returns the value of a series, which is a name with labels, on a page of
// metrics in Prometheus's text form.
func seriesValue(page, series string) (float64, error) {
	for line := range strings.Lines(page) {
		text, found := strings.CutPrefix(line, series+" ")
		if !found {
			continue
		}
		value, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
		if err != nil {
			return 0, fmt.Errorf("value of %s: %w", series, err)
		}
		return value, nil
	}
	return 0, fmt.Errorf("there is no series %s", series)
}
