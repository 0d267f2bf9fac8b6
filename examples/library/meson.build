# If the library is not installed, Meson builds it from a copy of the source in subprojects/cserf.
# With -Dcserf:default_library=static, it is then linked into your program.
project('web', 'c')
executable('web', 'web.c', dependencies: dependency('cserf'), install: true)
