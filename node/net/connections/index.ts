export { ADDRESSES_COUNT_MAX, Dialer, parseAddress } from './dialer.ts'
export { SUSPECT_TIMEOUT_MS, Keepalive, MOVED_TIMEOUT_MS } from './keepalive.ts'
export { SleepDetector } from './sleep-detector.ts'
export { connectAt } from './address-dial.ts'
