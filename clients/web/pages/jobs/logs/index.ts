export { Logs } from './logs.tsx'
export { StderrTail } from './stderr-tail.tsx'
