package certificate

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/crypto/acme"

	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/consensus/util/textfile"
)

// minBindingKeyBytes is the least that FIPS 140-3 allows for HMAC. Authorities issue longer keys.
const minBindingKeyBytes = 14

// ReadBindingKey reads the key of an external account binding, in any form of Base64.
func ReadBindingKey(file string) ([]byte, error) {
	text, err := textfile.ReadText(file)
	if err != nil {
		return nil, err
	}
	key, err := base64.RawURLEncoding.DecodeString(strings.NewReplacer("+", "-", "/", "_", "=", "", " ", "").Replace(textfile.Trim(text)))
	if err != nil || len(key) < minBindingKeyBytes {
		return nil, fmt.Errorf("%s has no whole key in Base64: put the HMAC key there as the CA has given it", file)
	}
	return key, nil
}

// register makes sure that the authority knows the client's account. A binding is sent only for a new one, since many are valid once.
func (a *ACME) register(ctx context.Context, client *acme.Client) error {
	account := &acme.Account{}
	if a.cfg.Email != "" {
		account.Contact = []string{"mailto:" + a.cfg.Email}
	}
	if _, err := client.GetReg(ctx, ""); err == nil {
		return nil
	}
	if a.cfg.BindingKeyID != "" {
		key, err := outside.Read(a.cfg.BindingKeyFile, ReadBindingKey)
		if err != nil {
			return fmt.Errorf("read registry.tls.acme.eab-key-file: %w", err)
		}
		account.ExternalAccountBinding = &acme.ExternalAccountBinding{KID: a.cfg.BindingKeyID, Key: key}
	}
	_, err := client.Register(ctx, account, acme.AcceptTOS)
	if err == nil || errors.Is(err, acme.ErrAccountAlreadyExists) {
		return nil
	}
	if directory, _ := client.Discover(ctx); directory.ExternalAccountRequired {
		return fmt.Errorf("it requires a valid registry.tls.acme.eab-key-id and eab-key-file: %w", err)
	}
	return err
}
