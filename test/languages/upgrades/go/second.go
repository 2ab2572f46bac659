//go:build second

package main

import (
	"fmt"
	"os"
)

type Payment struct{ To, From string }

type Book struct {
	Currency string
	Payments []Payment
	Amount   int64
}

func newBook() *Book { return &Book{Currency: "EUR"} }

func (b *Book) ConvertState(decode func(any) error) error {
	if os.Getenv("MODE") == "strict" {
		return decode(b)
	}
	var first struct {
		Cents    int
		Payments []Payment
	}
	err := decode(&first)
	b.Amount, b.Payments = int64(first.Cents), first.Payments
	return err
}

func (b *Book) Add() string {
	b.Amount++
	return fmt.Sprint(b.Amount)
}

func (b *Book) Show() string {
	return fmt.Sprintf("second %d %s, %s pays %s", b.Amount, b.Currency, b.Payments[0].From, b.Payments[0].To)
}
