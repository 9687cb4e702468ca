// Adapter prints what wavetank would print about the library. Its argument is the subcommand.
package main

import (
	"fmt"
	"os"
	"time"

	"example.org/library"
)

func main() {
	b := library.Get()
	if !b.Starts {
		os.Exit(2)
	}
	switch os.Args[1] {
	case "exam":
		exam(b)
	case "explore":
		explore(b)
	case "costs":
		const line = `{"verdict":"pass","workloads":[{"workload":"idle","figures":[{"name":"messages","value":%d}]}]}`
		fmt.Printf(line+"\n", b.Messages)
	}
}

func exam(b library.Behaviour) {
	fmt.Println(`{"question":"old","result":"known","verdict":"fail","violation":{"check":"Votes"}}`)
	fmt.Println(`{"question":"slow","result":"passed","verdict":"pass","warnings":[{"rule":"prompt","question":"slow"}]}`)
	if !b.Answers {
		fmt.Println(`{"question":"no-write","result":"failed","verdict":"fail","violation":{"check":"Expectation"}}`)
		os.Exit(1)
	}
	if !b.IsPrompt {
		fmt.Println(`{"question":"fast","result":"passed","verdict":"pass","warnings":[{"rule":"prompt","question":"fast"}]}`)
	}
}

func explore(b library.Behaviour) {
	if !b.IsSafe {
		fmt.Println(`{"seed_text":"7","verdict":"fail","violation":{"check":"LogMatching"},"hash":"b"}`)
		// The measurement must not wait for the other seeds.
		time.Sleep(20 * time.Second)
		fmt.Println(`{"seed_text":"8","verdict":"fail","violation":{"check":"Votes"},"hash":"c"}`)
		os.Exit(1)
	}
	if !b.Decides {
		os.Exit(3)
	}
	hash := fmt.Sprint(b.IsTested)
	if os.Getenv("IS_RANDOM") != "" {
		hash = time.Now().String()
	}
	fmt.Printf(`{"hash":%q,"warnings":[]}`+"\n", hash)
}
