export { startShellShim, ForkServer, type StartedShim } from './fork-server.ts'
export { EXIT_RECORD_BLANK, IGNORED_SIGNALS, shimArguments, UPTIME_FILE, type ShimOptions } from './shim.ts'
export { hasExitedItself, isWrapperStarting, readWrapperFailure, watchWrapper } from './wrapper-failure.ts'
export { perlConstants } from './perl-shim.ts'
