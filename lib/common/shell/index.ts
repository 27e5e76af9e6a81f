export { bashSyntaxIn } from './bash-syntax.ts'
export { bashCommand, SH_OR_BASH, shellCommand, withBashIfNeeded } from './shell-command.ts'
