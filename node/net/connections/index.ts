export { Dialer } from './dialer.ts'
export { DOUBTED_MS, Pulse, SHAKEN_MS } from './keepalive.ts'
export { WakeWatch } from './sleep-detector.ts'
