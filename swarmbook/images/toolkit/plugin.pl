# Makes pt-online-schema-change fill a table that swarmbook has created, and take its columns from the server's catalog.
package pt_online_schema_change_plugin;

use strict;
use warnings;
no warnings qw(once redefine);

sub new {
    my ($class, %args) = @_;
    my $dbh = $args{cxn}->dbh();
    # Exchange UTF-8 as plain bytes, which is also how the names arrive on the command line.
    $dbh->{mysql_enable_utf8} = 0;
    $dbh->do('SET NAMES utf8mb4');
    # Existing rows may have dates that the server's SQL mode rejects.
    $dbh->do("SET sql_mode = 'STRICT_ALL_TABLES,NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES'");
    return bless {}, $class;
}

# The tool's parser takes a backtick within a name as the end of the name, so it is given a NUL byte instead.
my $parse = \&TableParser::parse;
*TableParser::parse = sub {
    my ($parser, $definition, @options) = @_;
    $definition =~ s{('(?:[^'\\]|\\.)*')|`((?:[^`]|``)+)`}{$1 // '`' . ($2 =~ s/``/\0/gr) . '`'}ge;
    return $parse->($parser, $definition, @options);
};
my $quote = \&Quoter::quote;
*Quoter::quote = sub {
    my ($quoter, @names) = @_;
    return $quote->($quoter, map { tr/\0/`/r } @names);
};

# The tool does not escape an apostrophe in a table's name.
*Quoter::literal_like = sub {
    my ($quoter, $name) = @_;
    return $quoter->quote_val($name =~ s/([\\%_])/\\$1/gr);
};

# The parser searches this text for the word GENERATED, and can find it in a comment.
*TableParser::remove_quoted_text = sub { return '' };

# swarmbook has checked that no foreign key refers to the table. The tool's own query does not escape the name.
*pt_online_schema_change::find_child_tables = sub { return };

*pt_online_schema_change::create_new_table = sub {
    my (%args) = @_;
    my $database = $args{orig_tbl}{db};
    my $table = $args{new_table_name};
    my $columns = $args{Cxn}->dbh()->selectcol_arrayref(
        "SELECT COLUMN_NAME FROM information_schema.COLUMNS
         WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ? AND IS_GENERATED = 'ALWAYS'",
        undef, $database, $table,
    );
    # Copy every column that the new table does not generate.
    delete $args{orig_tbl}{tbl_struct}{is_col}{lc tr/`/\0/r} for @$columns;
    return {db => $database, tbl => $table, name => $args{Quoter}->quote($database, $table)};
};

1;
