//go:build !second

package main

import "fmt"

type Payment struct{ From, To string }

type Book struct {
	Cents    int
	Payments []Payment
}

func newBook() *Book { return &Book{} }

func (b *Book) Add() string {
	b.Cents++
	b.Payments = []Payment{{From: "ada", To: "bob"}}
	return fmt.Sprint(b.Cents)
}

func (b *Book) Show() string { return fmt.Sprint("first ", b.Cents) }
