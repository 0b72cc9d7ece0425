    .code16
    .set PM_STATUS, 0x600
    .set PM_ENABLE, 0x602
    .set PM_CONTROL, 0x604
    .set FW_CFG_SELECT, 0x510
    .set FW_CFG_DATA, 0x511
    # In memory: how often the guest still counts once the power button is pressed, and an entry of fw_cfg's directory.
    .set COUNTS_LEFT, 0x500
    .set ENTRY, 0x540
start:
    cli
    cld
    # A data segment of 4 GiB, to reach the local APIC.
    lgdtl %cs:table
    movl %cr0, %eax
    orb $1, %al
    movl %eax, %cr0
    movw $8, %cx
    movw %cx, %ds
    andb $0xfe, %al
    movl %eax, %cr0
    # APIC on; what the interrupt controller says passes it (LINT0: ExtINT).
    movl $0xfee00000, %edi
    movl $0x1ff, 0xf0(%edi)
    movl $0x700, 0x350(%edi)
    xorw %ax, %ax
    movw %ax, %ds
    movw %ax, %ss
    movw $0x7000, %sp
    # The timer's interrupt is vector 8.
    movw $tick, 0x20
    movw $0xf000, 0x22
    # The interrupt controller: vectors from 8 on, and only the timer is let through.
    movb $0x11, %al
    outb %al, $0x20
    movb $0x08, %al
    outb %al, $0x21
    movb $0x04, %al
    outb %al, $0x21
    movb $0x01, %al
    outb %al, $0x21
    movb $0xfe, %al
    outb %al, $0x21
    # The timer: 1193182 Hz by 59659 is 50 ms.
    movb $0x34, %al
    outb %al, $0x43
    movb $0x0b, %al
    outb %al, $0x40
    movb $0xe9, %al
    outb %al, $0x40
    # NVRAM, if there is one and it is blank, gets four bytes of the time stamp counter: 0x10 programs a byte.
    movl $0xfffe0000, %edi
    cmpl $0xffffffff, (%edi)
    jne counting
    rdtsc
    movw $4, %cx
program:
    movb $0x10, (%edi)
    movb %al, (%edi)
    movb $0xff, (%edi)
    shrl $8, %eax
    incl %edi
    loop program
counting:
    call power_button
    xorl %ebx, %ebx
again:
    sti
    hlt
    cli
    incl %ebx
    movl %ebx, %esi
    call line
    # The button's bit stays set once it was pressed. Without ACPI, all bits are set.
    movw $PM_STATUS, %dx
    inw %dx, %ax
    andw $0x8100, %ax
    cmpw $0x100, %ax
    jne working
    decl COUNTS_LEFT
    js power_off
working:
    testb $15, %bl
    jnz again
    # The first IDE disk, if there is one: sector 0 is read, and gets the next number, as does the sector of that number.
    movw $0x1f6, %dx
    movb $0xe0, %al
    outb %al, %dx
    incw %dx
    inb %dx, %al
    andb $0xc0, %al
    cmpb $0x40, %al
    jne again
    xorw %si, %si
    movb $0x20, %ah
    call command
    inw %dx, %ax
    movw %ax, %bp
    movw $255, %cx
skip:
    inw %dx, %ax
    loop skip
    incw %bp
    movw %bp, %si
    andw $0x7ff, %si
    call write
    xorw %si, %si
    call write
    jmp again
    # Fill sector %si with the number in %bp, followed by the time stamp counter.
write:
    movb $0x30, %ah
    call command
    movw %bp, %ax
    outw %ax, %dx
    rdtsc
    movw $0x1f0, %dx
    movw $255, %cx
fill:
    outw %ax, %dx
    roll $16, %eax
    loop fill
    call ready
    # Flush, or a power cut would lose what qemu has cached of the image's tables.
    movb $0xe7, %ah
    # Give the command in %ah for sector %si. Returns the data port in %dx.
command:
    movw $0x1f2, %dx
    movb $1, %al
    outb %al, %dx
    xchgw %ax, %si
    incw %dx
    outb %al, %dx
    incw %dx
    movb %ah, %al
    outb %al, %dx
    xchgw %ax, %si
    incw %dx
    movb $0, %al
    outb %al, %dx
    movw $0x1f7, %dx
    movb %ah, %al
    outb %al, %dx
ready:
    movw $0x1f7, %dx
    inb %dx, %al
    testb $0x80, %al
    jnz ready
    movw $0x1f0, %dx
    ret
power_off:
    xorl %esi, %esi
    call line
    movw $PM_CONTROL, %dx
    movw $0x2000, %ax
    outw %ax, %dx
off:
    hlt
    jmp off
    # Read the duration of a shutdown from the fw_cfg file below opt/, if there is one, and enable the power button.
power_button:
    xorl %ebx, %ebx
    movw %bx, %es
    movw $FW_CFG_SELECT, %dx
    movw $0x19, %ax
    outw %ax, %dx
    movw $FW_CFG_DATA, %dx
    movw $4, %cx
directory_size:
    inb %dx, %al
    loop directory_size
next_file:
    movw $ENTRY, %di
    movw $64, %cx
    rep insb
    cmpb $0, ENTRY + 8
    je enable
    cmpl $0x2f74706f, ENTRY + 8
    jne next_file
    movw ENTRY + 4, %ax
    xchgb %al, %ah
    movw $FW_CFG_SELECT, %dx
    outw %ax, %dx
    movw $FW_CFG_DATA, %dx
next_digit:
    xorl %eax, %eax
    inb %dx, %al
    testb %al, %al
    jz enable
    subb $48, %al
    cmpb $9, %al
    ja ignore
    imull $10, %ebx
    addl %eax, %ebx
    jmp next_digit
enable:
    imull $20, %ebx
    movl %ebx, COUNTS_LEFT
    # The power management registers of the PIIX4 (PCI 00:01.3) get their ports, and are switched on.
    movl $0x80000b40, %eax
    movl $PM_STATUS + 1, %ebx
    call configure
    movl $0x80000b80, %eax
    movl $1, %ebx
    call configure
    movw $PM_ENABLE, %dx
    movw $0x100, %ax
    outw %ax, %dx
ignore:
    ret
    # Write %ebx to the PCI register %eax.
configure:
    movw $0xcf8, %dx
    outl %eax, %dx
    movw $0xcfc, %dx
    movl %ebx, %eax
    outl %eax, %dx
    ret
    # Write %esi in hexadecimal, and a newline.
line:
    movw $8, %cx
digit:
    roll $4, %esi
    movl %esi, %eax
    andb $15, %al
    cmpb $10, %al
    jb decimal
    addb $39, %al
decimal:
    addb $48, %al
    call put
    loop digit
    movb $10, %al
put:
    movb %al, %ah
    movw $0x3fd, %dx
busy:
    inb %dx, %al
    testb $0x20, %al
    jz busy
    movb %ah, %al
    movw $0x3f8, %dx
    outb %al, %dx
    ret
tick:
    pushw %ax
    movb $0x20, %al
    outb %al, $0x20
    popw %ax
    iret
table:
    .word 15
    .long 0xf0000 + descriptors
descriptors:
    .quad 0
    .quad 0x00cf92000000ffff
    .org 0xfff0
    ljmp $0xf000, $start
    .org 0x10000
