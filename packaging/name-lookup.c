/* Name lookup of the static programs: uses only the sources that glibc 2.34 and newer has built in.
 *
 * For other sources in /etc/nsswitch.conf, glibc would load the NSS modules of the system. Those of
 * another distribution crash a static program. */

#include <nss.h>

__attribute__((constructor)) static void use_built_in_sources(void) {
  __nss_configure_lookup("hosts", "files dns");
  __nss_configure_lookup("passwd", "files");
  __nss_configure_lookup("group", "files");
}
