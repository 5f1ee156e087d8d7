// The build uses Debian's libraries in GOPATH mode, so this file only selects the language version.
module generator

go 1.27
