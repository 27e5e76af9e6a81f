export { Neighbours, ringCountFor, ROTATION_MS, type Partners } from './neighbours.ts'
export { HANDSHAKE_ROUND_TRIPS, RoundTrips, type RoundTrip } from './round-trips.ts'
export { ArrivalMeter, ThroughputEstimate, type Throughput } from './throughput.ts'
