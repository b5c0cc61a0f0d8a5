/** What libfabric and the libraries below it read from the environment when they are loaded. */
export function prepareFabricEnvironment(): void {
  // One of them, for cards of another kind, would take over the signals of this process, and end it at SIGTERM.
  process.env['IPATH_NO_BACKTRACE'] ??= '1';
  // Each endpoint would keep 70 MB ready for messages, which nobody sends here.
  process.env['FI_OFI_RXM_MSG_RX_SIZE'] ??= '8';
}
