export { OFFER_ACTION, PACKAGES_COUNT_MAX, type Build, type OfferedPackage } from './messages.ts'
export { UpgradeOffers } from './offers.ts'
export { compareReleases } from './running-build.ts'
