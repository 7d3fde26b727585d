package clustercmd

type ConsoleEvent = consoleEvent

var StartConsole = startConsole
