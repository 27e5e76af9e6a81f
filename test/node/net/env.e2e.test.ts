import { envSuite } from '../../suite/env.ts'
import { makeNetworkHarness } from './env-harness.ts'

envSuite('libp2p and real time', makeNetworkHarness)
