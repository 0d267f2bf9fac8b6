/* Additions to the default linker script. They move the constants and code that every run uses to
 * the front of the file, and rarely used code to the back, which reduces the resident size.
 *
 * Linux maps a file in chunks of up to 2 MB, so unused pages that lie between used ones also count
 * as resident. libcrypto, which is most of the binary, is unused until a key is configured (except
 * for two files that detect CPU features before main). libssl is unused without Kubernetes
 * discovery, and PCRE2 without a filter. By default, the linker would put all three between our
 * code and the C library. An agent does not use the stack unwinder or the C library's DNS client
 * either, which would lie before the arithmetic functions of libgcc. */
SECTIONS
{
  .rodata.often : {
    *(EXCLUDE_FILE(*libcrypto.a:* *libssl.a:* *libpcre2-8.a:*) .rodata
      EXCLUDE_FILE(*libcrypto.a:* *libssl.a:* *libpcre2-8.a:*) .rodata.*)
    *libcrypto.a:*-cpuid.o(.rodata .rodata.*)
  }
}
INSERT AFTER .rela.plt;
SECTIONS
{
  .text.seldom : {
    *libcrypto.a:*(EXCLUDE_FILE(*libcrypto.a:*-cpuid.o *libcrypto.a:*-x86_64cpuid.o) .text
      EXCLUDE_FILE(*libcrypto.a:*-cpuid.o *libcrypto.a:*-x86_64cpuid.o) .text.*)
    *libssl.a:*(.text .text.*)
    *libpcre2-8.a:*(.text .text.*)
    *libgcc_eh.a:*(.text .text.*)
    *libc.a:dns-*.o(.text .text.*)
    *libc.a:res_*.o(.text .text.*)
  }
}
INSERT AFTER .text;
