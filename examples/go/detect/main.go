// Detect is a Go program whose model is written in Python: it says in which language texts are.
//
//	yr start --master --edition 0.6
//	go run ./examples/go/detect
//	go run ./examples/go/detect 'Wie geht es dir?' 'And how are you?'
//
// detect.py beside it has an ordinary function and an ordinary class.
package main

import (
	"context"
	_ "embed" // the model
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"yr/sdk/go/yr"
)

//go:embed detect.py
var model []byte

// samples are what the model learns from.
var samples = map[string]string{
	"English": `The old house at the end of the road had been empty for years, and nobody in the village knew who owned it. When the
		weather was good the children went there to play, though their mothers had told them that the floor was not safe. One morning there was a
		light in the kitchen and smoke over the roof.`,
	"French": `La vieille maison au bout de la route était vide depuis des années, et personne au village ne savait à qui elle était. Quand il
		faisait beau, les enfants y allaient pour jouer, bien que leurs mères leur aient dit que le plancher n'était pas solide. Un matin il y avait une
		lumière dans la cuisine et de la fumée sur le toit.`,
	"German": `Das alte Haus am Ende der Straße stand seit Jahren leer, und niemand im Dorf wusste, wem es gehörte. Wenn das Wetter schön
		war, gingen die Kinder dorthin, um zu spielen, obwohl ihre Mütter gesagt hatten, dass der Boden nicht sicher sei. Eines Morgens war ein
		Licht in der Küche und Rauch über dem Dach.`,
	"Spanish": `La vieja casa al final del camino estaba vacía desde hacía años, y nadie en el pueblo sabía de quién era. Cuando hacía buen
		tiempo los niños iban allí a jugar, aunque sus madres les habían dicho que el suelo no era seguro. Una mañana había una luz en la cocina y
		humo sobre el tejado.`,
}

var texts = []string{
	"Where have you been all the time?",
	"Où est la gare, s'il vous plaît ?",
	"Ich möchte heute nicht zur Schule gehen.",
	"Mañana vamos a comer en casa de mi hermana.",
	"",
}

// guess is what the model returns.
type guess struct {
	Language string  `yr:"language"`
	Sure     float64 `yr:"sure"`
}

func main() {
	if len(os.Args) > 1 {
		texts = os.Args[1:]
	}
	if err := run(context.Background(), texts); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, texts []string) error {
	code, err := os.MkdirTemp("", "detect-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(code) }()
	if err := os.WriteFile(filepath.Join(code, "detect.py"), model, 0o600); err != nil {
		return err
	}
	client, err := yr.Open(ctx, yr.Options{Edition: "0.6", CodePaths: []string{code}})
	if err != nil {
		return err
	}
	defer func() { _ = client.Close() }()

	// The profiles are made side by side, and go to the instance without coming here.
	profile := client.Function("detect", "profile")
	names, arguments := []string{}, []any{nil}
	for name, sample := range samples {
		names, arguments = append(names, name), append(arguments, profile.Call(ctx, sample))
	}
	arguments[0] = names
	detector, err := client.Class("detect", "Detector").Create(ctx, arguments...)
	if err != nil {
		return err
	}

	answers := make([]*yr.Ref, len(texts))
	for i, text := range texts {
		answers[i] = detector.Call(ctx, "detect", text)
	}
	for i, text := range texts {
		g, err := yr.Get[guess](ctx, answers[i])
		var raised *yr.Exception
		switch {
		case errors.As(err, &raised):
			fmt.Printf("%-14s%q: %s\n", "?", text, raised.Message)
		case err != nil:
			return err
		default:
			fmt.Printf("%-8s%3.0f %%  %q\n", g.Language, 100*g.Sure, text)
		}
	}
	return nil
}
